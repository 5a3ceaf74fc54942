// Tests that the etcd and lock APIs cannot use a ZooKeeper session from kPrivateSessionsLevel on.
#include "coord/session/ownership.h"

#include "base/time_units.h"
#include "coord/errors.h"
#include "coord/machine_test_util.h"

namespace quorate::coord {
namespace {

constexpr std::int64_t kZooKeeperId = 77;

struct MachineWithZooKeeperSession : MachineHarness {
  explicit MachineWithZooKeeperSession(std::uint32_t level) {
    Apply(RaiseFeatureLevel{level, {}});
    EXPECT_TRUE(Apply(OpenZnodeSession{SessionId(kZooKeeperId), 10'000, "password"}).status.ok());
  }
  CommandOutcome Acquire(std::int64_t session) {
    return Apply(AcquireLock{.lock = "lock", .owner = "o", .session = session, .mode = LockMode::kShared});
  }
  bool SessionExists() { return machine().LastSequence(SessionId(kZooKeeperId)).has_value(); }
};

TEST(SessionOwnershipTest, TheEtcdAndLockApisTreatAZooKeeperSessionAsMissing) {
  MachineWithZooKeeperSession m(kPrivateSessionsLevel);
  const PutRequest put = MachineHarness::MakePut("k", "v", kZooKeeperId);
  const auto nested = std::make_shared<const TxnRequest>(TxnRequest{{}, {put}, {}});
  EXPECT_EQ(m.Apply(put).status.reason(), Reason::kLeaseNotFound);
  EXPECT_EQ(m.Apply(TxnRequest{{}, {nested}, {}}).status.reason(), Reason::kLeaseNotFound);
  EXPECT_TRUE(m.Apply(TxnRequest{{}, {}, {put}}).status.ok()) << "the branch is not taken";
  EXPECT_EQ(m.Acquire(kZooKeeperId).status.reason(), Reason::kSessionNotFound);
  EXPECT_FALSE(
      m.Apply(AcquireLock{.lock = "lock", .owner = "o", .session = kZooKeeperId, .ttl_ms = 1'000}).status.ok());
  EXPECT_EQ(std::get<LeaseRenewResponse>(m.Apply(LeaseRenewRequest{kZooKeeperId}).body).ttl, 0);
  EXPECT_EQ(m.Apply(LeaseRevokeRequest{kZooKeeperId}).status.reason(), Reason::kLeaseNotFound);
  EXPECT_FALSE(m->Lease(kZooKeeperId, true).has_value());
  EXPECT_TRUE(m->Leases().empty());
  const std::uint64_t hash = m->StateHash();
  m.Apply(ReleaseLock{{"lock", kZooKeeperId, 0, /*call=*/1}});
  EXPECT_EQ(m->StateHash(), hash);
  EXPECT_TRUE(m.SessionExists());
}

TEST(SessionOwnershipTest, LeasesAndTheSessionsOfLocksStayUsable) {
  MachineWithZooKeeperSession m(kPrivateSessionsLevel);
  m.Apply(LeaseGrantRequest{1, 10});
  m.Apply(AcquireLock{.lock = "own", .owner = "o", .session = 2, .ttl_ms = 1'000});
  for (const std::int64_t session : {1, 2}) {
    m.Put("k", "v", session);
    EXPECT_TRUE(m.Acquire(session).status.ok());
  }
}

TEST(SessionOwnershipTest, TicketFromBeforeUpgradeCannotKeepZooKeeperSessionAlive) {
  MachineWithZooKeeperSession m(kPrivateSessionsLevel - 1);
  m.Put("k", "v", kZooKeeperId);
  const RenewLock renew{{"lock", kZooKeeperId, std::get<TicketState>(m.Acquire(kZooKeeperId).body).ticket.id}};
  EXPECT_TRUE(m.Apply(renew).status.ok());
  m.Apply(RaiseFeatureLevel{kPrivateSessionsLevel, {}});
  m.time_ns = 9 * kSecond;
  EXPECT_FALSE(m.Apply(renew).status.ok());
  m.time_ns = 11 * kSecond;
  m.Apply(ExpireRequest{{kZooKeeperId}});
  EXPECT_FALSE(m.SessionExists());
  EXPECT_EQ(m.Value("k"), "(none)");
}

}  // namespace
}  // namespace quorate::coord
