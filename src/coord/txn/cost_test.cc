// Applies the commands of transactions and of the space table at sizes N and 10N, and compares their costs.
#include "base/testing/cost.h"

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "coord/errors.h"
#include "coord/machine_test_util.h"
#include "coord/space/rows.h"
#include "coord/txn/participant.h"
#include "coord/txn/precheck.h"

namespace quorate::coord::cross_space {
namespace {

using OpAt = std::function<RequestOp(const std::string& key)>;

// A space in which every applied command is expected to succeed.
class TestSpace {
 public:
  TestSpace() { Apply(RaiseFeatureLevel{kFeatureLevelMax, {}}); }

  static std::string KeyAt(std::size_t i) { return Numbered("k", 1'000'000 + static_cast<std::int64_t>(i)); }
  static RequestOp Put(const std::string& key) { return MachineHarness::MakePut(key, "v"); }
  static RequestOp ReadBelow(const std::string& key) { return RangeRequest{key + "/", key + "0"}; }
  // Builds a transaction that has, for each of `kinds` in turn, one operation on each of `n` keys in descending order.
  static TxnRequest ForKeys(std::size_t n, const std::vector<OpAt>& kinds) {
    TxnRequest request;
    for (const OpAt& kind : kinds) {
      for (std::size_t i = n; i-- > 0;) request.success.push_back(kind(KeyAt(i)));
    }
    return request;
  }

  void Apply(CommandBody body) { EXPECT_EQ(machine.Apply(std::move(body)).status.message(), ""); }
  void Prepare(std::uint64_t number, TxnRequest request) {
    const AttemptSpec spec{
        AttemptOf(number), CommitMode::kByVotes, {GroupId(1), GroupId(2)}, Numbered("id", number), number};
    Apply(PreparePart{Encode(spec), std::make_shared<const TxnRequest>(std::move(request))});
  }
  void ApplyAction(std::uint64_t attempts, Action action) {
    std::vector<PartAction> actions;
    for (std::uint64_t number = 1; number <= attempts; ++number) actions.push_back({AttemptOf(number), action});
    Apply(ApplyPartActions{Encode(actions)});
  }
  Status RunQuery(const PartQuery& query, const Identity& identity = ServerIdentity()) {
    machine->participant().BlockersOf(identity, query);
    return machine->participant().AnswerQuery(identity, query, nullptr).status();
  }

  MachineHarness machine;

 private:
  static AttemptId AttemptOf(std::uint64_t number) { return {NodeId(1), Incarnation(1), number}; }
};

void ExpectLinearPart(const std::vector<OpAt>& kinds) {
  EXPECT_TRUE(CostGrowsLinearly(200, [&](std::size_t n) {
    TestSpace space;
    return MeasureCost([&] {
      space.Prepare(1, TestSpace::ForKeys(n, kinds));
      space.ApplyAction(1, {Action::Type::kSeal});
      space.ApplyAction(1, {Action::Type::kFinish, Stage::kCommittedSuccess});
    });
  }));
}

TEST(TransactionCostTest, APartThatReadsItsOwnPutsIsLinear) {
  ExpectLinearPart({TestSpace::Put, [](const std::string& key) { return RangeRequest{key, ""}; }});
}

TEST(TransactionCostTest, APartOfManyDeletesIsLinear) {
  ExpectLinearPart({[](const std::string& key) { return DeleteRangeRequest{key, key + "0"}; }});
}

TEST(TransactionCostTest, ManyRangesAreComparedWithManyLockedRangesInLinearTime) {
  EXPECT_TRUE(CostGrowsLinearly(200, [](std::size_t n) {
    TestSpace space;
    space.Prepare(1, TestSpace::ForKeys(n, {TestSpace::ReadBelow}));
    return MeasureCost([&] {
      space.Prepare(2, TestSpace::ForKeys(n, {TestSpace::ReadBelow}));
      space.Apply(TestSpace::ForKeys(n, {TestSpace::Put}));
    });
  }));
}

TEST(TransactionCostTest, OverlappingRangesAreComparedWithManyLockedKeysInLinearTime) {
  EXPECT_TRUE(CostGrowsLinearly(200, [](std::size_t n) {
    TestSpace space;
    space.Prepare(1, TestSpace::ForKeys(n, {[](const std::string& key) { return RangeRequest{key, ""}; }}));
    const TxnRequest request = TestSpace::ForKeys(n, {[](const std::string& key) { return RangeRequest{key, "l"}; }});
    return MeasureCost([&] { space.Prepare(2, request); });
  }));
}

TEST(TransactionCostTest, PutDoesNotVisitRangesLockedByPart) {
  EXPECT_TRUE(CostStaysFlat(300, [](std::size_t n) {
    TestSpace space;
    space.Prepare(1, TestSpace::ForKeys(n, {TestSpace::ReadBelow}));
    return MeasureCost([&] {
      for (int i = 0; i < 50; ++i) space.Apply(MachineHarness::MakePut("other", "v"));
    });
  }));
}

TEST(TransactionCostTest, EndingListingAndForgettingManyPartsIsLinear) {
  EXPECT_TRUE(CostGrowsLinearly(25, [](std::size_t n) {
    TestSpace space;
    for (std::size_t i = 1; i <= n; ++i) space.Prepare(i, {{}, {TestSpace::Put(TestSpace::KeyAt(i))}, {}});
    return MeasureCost([&] {
      space.Apply(SetPrepareGate{1, 1'000});
      EXPECT_TRUE(space.RunQuery({Encode(PartReadRequest())}).ok());
      space.ApplyAction(n, {Action::Type::kFinish, Stage::kCommittedSuccess});
      space.ApplyAction(n, {Action::Type::kForget});
      space.Apply(ForgetOutcomes{n + 1});
      space.Apply(SetPrepareGate{1, 0});
    });
  }));
}

TEST(TransactionCostTest, RefusalForMissingPermissionVisitsNoKey) {
  EXPECT_TRUE(CostStaysFlat(200, [](std::size_t n) {
    TestSpace space;
    space.Apply(TestSpace::ForKeys(n, {TestSpace::Put}));
    space.Apply(AddUser{"root", "hash", false});
    space.Apply(GrantRole{"root", "root"});
    space.Apply(AuthEnable{});
    const PartQuery query = MakePrecheckQuery({{}, std::vector<RequestOp>(100, RangeRequest{"k", "l"}), {}}, {});
    return MeasureCost([&] { EXPECT_EQ(space.RunQuery(query, Identity()).reason(), Reason::kUserNameEmpty); });
  }));
}

TEST(SpaceTableCostTest, ChangingOneRowDoesNotVisitTheOthers) {
  EXPECT_TRUE(CostStaysFlat(100, [](std::size_t n) {
    TestSpace system;
    const auto row = [](std::size_t i) {
      Space space;
      space.group = GroupId(2 + i);
      space.version = 1;
      space.name = TestSpace::KeyAt(i);
      space.ports = {{SpacePort::Wire::kEtcd, "", static_cast<std::uint32_t>(1 + i)}};
      return PutSpace{EncodeRow(space)};
    };
    for (std::size_t i = 0; i < n; ++i) system.Apply(row(i));
    return MeasureCost([&] {
      for (int i = 0; i < 50; ++i) {
        system.Apply(row(n));
        system.Apply(EraseSpace{GroupId(2 + n), 1});
      }
    });
  }));
}

TEST(SpaceTableCostTest, ALargePolicyOrDesiredConfigIsLinear) {
  EXPECT_TRUE(CostGrowsLinearly(200, [](std::size_t n) {
    TestSpace space;
    PlacementPolicy policy;
    policy.version = 1;
    DesiredConfig config{2, {}};
    for (std::size_t i = 1; i <= n; ++i) {
      policy.zones.push_back({TestSpace::KeyAt(i), "zone"});
      config.desired.push_back(MakeReplicaId(NodeId(i), 1));
    }
    return MeasureCost([&] {
      space.Apply(PutPolicy{EncodeRow(policy)});
      space.Apply(SetDesiredConfig{EncodeRow(config)});
    });
  }));
}

}  // namespace
}  // namespace quorate::coord::cross_space
