// Compares the cost of applying etcd, auth, lease, watch and lock requests at sizes N and 10N.
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/testing/cost.h"
#include "base/time_units.h"
#include "coord/errors.h"
#include "coord/kv/txn_cost.h"
#include "coord/lock/deadlocks.h"
#include "coord/lock/fencing.h"
#include "coord/machine_test_util.h"

namespace quorate::coord {
namespace {

constexpr std::int64_t kCostLease = 7;

std::string NthKey(std::size_t n, const std::string& prefix = "k/") {
  return prefix + std::to_string(1'000'000 + n);
}

template <class Make>
TxnRequest MakeTxn(std::size_t count, Make make) {
  TxnRequest txn;
  for (std::size_t i = 0; i < count; ++i) txn.success.emplace_back(make(i));
  return txn;
}

RangeRequest AllKeys() {
  return {.key = "k/", .end = "k0"};
}

struct CostMachine : MachineHarness {
  // Creates `keys` keys, all attached to one lease.
  explicit CostMachine(std::size_t keys = 0, const MachineOptions& options = {}) : MachineHarness(options) {
    settle = false;
    ApplyOk(RaiseFeatureLevel{kFeatureLevelMax, {}});
    ApplyOk(LeaseGrantRequest{kCostLease, 10});
    ApplyOk(MakeTxn(keys, [](std::size_t i) { return MakePut(NthKey(i), "v", kCostLease); }));
  }
  CommandOutcome ApplyOk(CommandBody body) {
    Command command{{}, std::move(body)};
    command.envelope.cluster_time_ns = time_ns;
    command.envelope.principal = user;
    command.envelope.auth_revision = machine().auth().revision();
    CommandOutcome outcome = ApplyEncoded(Bytes(EncodeCommand(command)));
    EXPECT_EQ(outcome.status.message(), "");
    return outcome;
  }
  Cost CostOf(CommandBody body) {
    return MeasureCost([&] { ApplyOk(std::move(body)); });
  }
  void GrantNewRoleToAnn(const std::string& role, const std::string& key, const std::string& end = {}) {
    if (machine().auth().FindUser("ann") == nullptr) ApplyOk(AddUser{"ann", "hash"});
    ApplyOk(AddRole{role});
    ApplyOk(GrantRole{"ann", role});
    ApplyOk(GrantPermission{role, {Permission::Type::kReadWrite, key, end}});
  }
  void EnableAuthAsAnn() {
    ApplyOk(AddUser{"root", "hash"});
    ApplyOk(GrantRole{"root", "root"});
    ApplyOk(AuthEnable{});
    user = "ann";
  }
  TicketInfo Acquire(const std::string& lock, LockMode mode = LockMode::kExclusive, std::uint64_t thread = 0) {
    const AcquireLock acquire{.lock = lock, .owner = "o", .session = kCostLease, .thread = thread, .mode = mode};
    return std::get<TicketState>(ApplyOk(acquire).body).ticket;
  }

  std::string user;
};

TEST(RequestCostTest, CommandsOnManyKeysAreLinear) {
  RangeRequest sorted = AllKeys();
  sorted.order = RangeRequest::SortOrder::kDescend;
  sorted.target = RangeRequest::SortTarget::kValue;
  const std::vector<CommandBody> commands = {
      DeleteRangeRequest{"k/", "k0", true},
      TxnRequest{{Compare{.result = Compare::Result::kGreater, .key = "k/", .end = "k0", .value = {}}}, {sorted}, {}},
      LeaseRevokeRequest{kCostLease}, ExpireRequest{{kCostLease}}};
  for (const CommandBody& command : commands) {
    EXPECT_TRUE(CostGrowsLinearly(200,
                                  [&](std::size_t n) {
                                    CostMachine m(n);
                                    m.time_ns = 60 * kSecond;
                                    return m.CostOf(command);
                                  }))
        << "kind " << command.index();
  }
}

TEST(RequestCostTest, HashingAndCompactingALongHistoryAreLinear) {
  EXPECT_TRUE(CostGrowsLinearly(100, [](std::size_t n) {
    CostMachine m(n);
    for (std::size_t i = 0; i < n; ++i) m.ApplyOk(MachineHarness::MakePut(NthKey(0), "again"));
    m.Settle();
    return MeasureCost([&] {
      EXPECT_TRUE(m.machine().Hash(0).ok());
      m.ApplyOk(CompactRequest{m.machine().revision()});
      m.Settle();
      EXPECT_EQ(m.machine().stats().keyspace.compaction_backlog, 0u);
    });
  }));
}

TEST(RequestCostTest, ListingLeasesAndRemovingGuardsAreLinear) {
  EXPECT_TRUE(CostGrowsLinearly(60, [](std::size_t n) {
    CostMachine m(n);
    for (std::size_t i = 0; i < n; ++i) {
      m.ApplyOk(LeaseGrantRequest{kCostLease + 1 + static_cast<std::int64_t>(i), 10});
      m.ApplyOk(AddGuard{NthKey(i, "lock"), "k/"});
    }
    return MeasureCost([&] {
      EXPECT_EQ(m.machine().Leases().size(), n + 1);
      for (std::size_t i = 0; i < n; ++i) m.ApplyOk(RemoveGuard{NthKey(i, "lock"), "k/", "ann", "a test"});
    });
  }));
}

TEST(RequestCostTest, CommandsOnOneKeyOrLeaseDoNotVisitTheOtherKeysOfTheLease) {
  const std::vector<CommandBody> commands = {MachineHarness::MakePut("k/new", "v", kCostLease),
                                             DeleteRangeRequest{NthKey(0), {}, true},
                                             LeaseGrantRequest{kCostLease + 1, 10}, LeaseRenewRequest{kCostLease},
                                             AcquireLock{.lock = "k/lock", .owner = "o", .session = kCostLease}};
  for (const CommandBody& command : commands) {
    EXPECT_TRUE(CostStaysFlat(300,
                              [&](std::size_t n) {
                                CostMachine m(n);
                                m.GrantNewRoleToAnn("keys", "k/", "k0");
                                m.EnableAuthAsAnn();
                                return m.CostOf(command);
                              }))
        << "kind " << command.index();
  }
}

TEST(RequestCostTest, ManyPutsOnALargeLeaseByAUserWithManyRolesAreLinear) {
  EXPECT_TRUE(CostGrowsLinearly(60, [](std::size_t n) {
    CostMachine m(n);
    for (std::size_t i = 0; i < n; ++i) m.GrantNewRoleToAnn(NthKey(i, "role"), NthKey(i));
    m.EnableAuthAsAnn();
    return m.CostOf(MakeTxn(n, [](std::size_t i) { return MachineHarness::MakePut(NthKey(i), "w", kCostLease); }));
  }));
}

TEST(RequestCostTest, MergingManyPermissionsIsLinear) {
  EXPECT_TRUE(CostGrowsLinearly(500, [](std::size_t n) {
    return MeasureCost([n] {
      KeyRanges ranges;
      for (std::size_t i = 0; i < n; ++i) ranges.Add(NthKey(i), {});
    });
  }));
}

TEST(RequestCostTest, ChangesOfUsersAndRolesAreLinear) {
  const std::vector<CommandBody> commands = {GrantPermission{"role1000000", {Permission::Type::kRead, "x", {}}},
                                             RevokePermission{"role1000000", NthKey(0), {}},
                                             GrantRole{"ann", "root"},
                                             RevokeRole{"ann", "role1000000"},
                                             DeleteRole{"role1000000"},
                                             ChangePassword{"ann", "other"},
                                             DeleteUser{"ann"}};
  EXPECT_TRUE(CostGrowsLinearly(30, [&](std::size_t n) {
    CostMachine m;
    for (std::size_t i = 0; i < n; ++i) m.GrantNewRoleToAnn(NthKey(i, "role"), NthKey(i));
    return MeasureCost([&] {
      for (const CommandBody& command : commands) m.ApplyOk(command);
    });
  }));
}

TEST(RequestCostTest, LimitedRangeAfterManyDeletionsIsLinear) {
  EXPECT_TRUE(CostGrowsLinearly(400, [](std::size_t n) {
    CostMachine m(n);
    TxnRequest txn = MakeTxn(n, [](std::size_t i) { return DeleteRangeRequest{NthKey(i), {}, false}; });
    txn.success.emplace_back(RangeRequest{.key = "k/", .end = "k0", .limit = 1});
    return m.CostOf(std::move(txn));
  }));
}

TEST(RequestCostTest, CheckingADeeplyNestedTransactionIsLinear) {
  EXPECT_TRUE(CostGrowsLinearly(12, [](std::size_t n) {
    TxnRequest txn = MakeTxn(10 * n, [](std::size_t i) { return MachineHarness::MakePut(NthKey(i), "v"); });
    for (std::size_t depth = 0; depth < n; ++depth) {
      txn = TxnRequest{
          {},
          {MachineHarness::MakePut(NthKey(depth, "d"), "v"), std::make_shared<const TxnRequest>(std::move(txn))},
          {}};
    }
    return MeasureCost([&] { EXPECT_TRUE(CheckTxn(txn, 10'000).ok()); });
  }));
}

TEST(RequestCostTest, TxnThatRevisitsKeysTooOftenIsRefusedInLinearTime) {
  EXPECT_TRUE(CostGrowsLinearly(200, [](std::size_t n) {
    CostMachine m(n);
    const TxnRequest overlapping = MakeTxn(n, [](std::size_t) { return AllKeys(); });
    const TxnRequest disjoint = MakeTxn(n, [](std::size_t i) {
      return DeleteRangeRequest{NthKey(i), NthKey(i + 1), false};
    });
    return MeasureCost([&] {
      EXPECT_EQ(CheckTxnCost(m.machine(), overlapping, /*spare_visits=*/0).reason(), Reason::kTooManyOps);
      EXPECT_TRUE(CheckTxnCost(m.machine(), disjoint, /*spare_visits=*/0).ok());
    });
  }));
}

TEST(RequestCostTest, DeletedKeysAndOwnPutsCountAsVisited) {
  CostMachine m(200);
  m.ApplyOk(DeleteRangeRequest{"k/", "k0", false});
  EXPECT_FALSE(CheckTxnCost(m.machine(), MakeTxn(20, [](std::size_t) { return AllKeys(); }), 0).ok());
  TxnRequest txn = MakeTxn(200, [](std::size_t i) { return MachineHarness::MakePut(NthKey(i, "new"), "v"); });
  txn.success.insert(txn.success.end(), 20, RangeRequest{.key = "new", .end = "nex", .count_only = true});
  EXPECT_FALSE(CheckTxnCost(m.machine(), txn, 0).ok());
}

TEST(RequestCostTest, WriteThatRereadsOwnLargeValueIsRefusedBeforeProposal) {
  CostMachine m;
  TxnRequest txn{{}, {MachineHarness::MakePut("a", std::string(1 << 20, 'v'))}, {}};
  txn.success.insert(txn.success.end(), 60, RangeRequest{.key = "a", .end = {}});
  EXPECT_TRUE(CheckTxnCost(m.machine(), txn).ok());
  txn.success.insert(txn.success.end(), 10, RangeRequest{.key = "a", .end = {}});
  EXPECT_EQ(CheckTxnCost(m.machine(), txn).reason(), Reason::kReadsTooMuch);
}

TEST(RequestCostTest, WriteWithGigabyteOfResponseKeysIsAppliedInBoundedMemory) {
  CostMachine m;
  m.Put("k/" + std::string(1 << 20, 'k'), "v");
  TxnRequest txn =
      MakeTxn(1'000, [](std::size_t) { return RangeRequest{.key = "k/", .end = "k0", .keys_only = true}; });
  txn.success.emplace_back(MachineHarness::MakePut("written", "yes"));
  EXPECT_EQ(CheckTxnCost(m.machine(), txn).reason(), Reason::kReadsTooMuch);
  CommandOutcome outcome;
  EXPECT_LT(MeasureCost([&] { outcome = m.ApplyOk(txn); }).peak_bytes, 300 << 20);
  EXPECT_EQ(m.Value("written"), "yes");
  const auto& last = std::get<RangeResponse>(std::get<TxnResponse>(outcome.body).responses.at(999));
  EXPECT_TRUE(last.kvs.empty() && last.more && last.count == 1);
}

TEST(RequestCostTest, WritingManyKeysUnderManyGuardsIsLinear) {
  for (const bool revoke : {false, true}) {
    EXPECT_TRUE(CostGrowsLinearly(60,
                                  [revoke](std::size_t n) {
                                    CostMachine m(n);
                                    TxnRequest txn = MakeTxn(
                                        n, [](std::size_t i) { return MachineHarness::MakePut(NthKey(i), "w"); });
                                    for (std::size_t i = 0; i < n; ++i) {
                                      const std::string lock = NthKey(i, "lock");
                                      m.ApplyOk(AddGuard{lock, "k/"});
                                      txn.compares.push_back({.target = Compare::Target::kMod,
                                                              .key = std::string(kFenceKeyPrefix) + lock,
                                                              .end = {},
                                                              .number = m.Acquire(lock).token,
                                                              .value = {}});
                                    }
                                    return revoke ? m.CostOf(LeaseRevokeRequest{kCostLease}) : m.CostOf(std::move(txn));
                                  }))
        << "revoke " << revoke;
  }
}

TEST(RequestCostTest, GrantingAndBreakingManyTicketsIsLinear) {
  EXPECT_TRUE(CostGrowsLinearly(100, [](std::size_t n) {
    CostMachine m;
    const TicketInfo writer = m.Acquire("lock");
    for (std::size_t i = 0; i < n; ++i) m.Acquire("lock", LockMode::kShared);
    return MeasureCost([&] {
      m.ApplyOk(RenewLock{{"lock", kCostLease, writer.id}});
      m.ApplyOk(ReleaseLock{{"lock", kCostLease, writer.id}});
      EXPECT_EQ(m->locks().List(ServerIdentity(), {"lock", "", "", 1, 1'000, true})->locks.at(0).holder_count, n);
      m.ApplyOk(BreakLock{"lock", 0, "who", "why"});
    });
  }));
}

TEST(RequestCostTest, FindingAndEndingALongDeadlockIsLinear) {
  EXPECT_TRUE(CostGrowsLinearly(50, [](std::size_t n) {
    CostMachine m;
    for (std::size_t i = 0; i < n; ++i) m.Acquire(NthKey(i), LockMode::kExclusive, i + 1);
    for (std::size_t i = 0; i < n; ++i) m.Acquire(NthKey((i + 1) % n), LockMode::kExclusive, i + 1);
    consensus::Leadership leadership;
    leadership.role = consensus::Role::kLeader;
    m->OnLeadership(leadership, 0);
    return MeasureCost([&] {
      for (Command& command : m->Due(kSecond)) m.ApplyOk(std::move(command.body));
      EXPECT_EQ(m->locks().waiters(), n - 1);
    });
  }));
}

struct CountingSink final : WatchSink {
  void OnEvents(std::int64_t id, Revision, std::vector<WatchEvent> events) override {
    event_counts.at(id) += events.size();
  }
  void OnCompacted(std::int64_t, Revision) override {}
  bool CanTake() const override { return true; }

  std::vector<std::size_t> event_counts;  // Indexed by watch id.
};

TEST(RequestCostTest, OneLargeRevisionForManyWatchesIsDeliveredInBoundedSteps) {
  const auto scenario = [](std::size_t watches) {
    constexpr std::size_t kKeys = 500;
    MachineOptions options;
    options.watches.deliveries = 2'000;
    CostMachine m(kKeys, options);
    CountingSink sink;
    sink.event_counts.resize(watches);
    for (std::size_t i = 0; i < watches; ++i)
      m->watches().Add({.key = "k/", .end = "k0", .id = static_cast<std::int64_t>(i)}, &sink);
    m.ApplyOk(DeleteRangeRequest{"k/", "k0", false});
    const Cost first_step = MeasureCost([&] { m->watches().Pump(); });
    while (m->watches().Pump()) continue;
    EXPECT_EQ(sink.event_counts, std::vector<std::size_t>(watches, kKeys));
    return first_step;
  };
  // Every watch costs a few allocations. The memory of a step must not grow with watches times events.
  EXPECT_LE(scenario(400).peak_bytes, 2 * scenario(40).peak_bytes);
}

}  // namespace
}  // namespace quorate::coord
