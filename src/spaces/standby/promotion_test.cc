// Tests what the promotion of a standby changes, and what it reports about the entries of the ledger.
#include "spaces/standby/promotion.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "base/time_units.h"
#include "coord/space/types.h"
#include "env/disk_testing.h"
#include "store/engine_memory/memory_engine.h"

namespace quorate::spaces {
namespace {

class PromotionTest : public testing::Test {
 protected:
  host::OfflineMachine OpenGroup() {
    auto engine = std::make_unique<store::MemoryEngine>(storage_, executor_);
    std::unique_ptr<coord::Machine> machine = coord::Machine::Make({}, *engine);
    const auto run_until = [this](const std::function<bool()>& condition) {
      executor_.RunFor(kSecond);
      return condition();
    };
    return {coord::kSystemGroup, run_until, std::move(engine), std::move(machine)};
  }

  env::ManualExecutor executor_;
  store::MemoryStorage storage_;
};

TEST_F(PromotionTest, OpenLedgerEntryIsUndecidedEvenIfNoSpaceHasPreparedIt) {
  host::OfflineMachine group = OpenGroup();
  for (const auto& [key, value] : {std::pair("open/01", "begun=1 limit=2 databases=x,y"),
                                   {"aborted/01", "begun=1 limit=2 databases=x"},
                                   {"aborted/01/outcome", "abort"},
                                   {"committed/01", "begun=1 limit=2 databases=x"},
                                   {"committed/01/outcome", "commit"}}) {
    const coord::PutRequest put{std::string("quorate/dtx/t/1700000000000-") + key, Bytes(std::string(value))};
    ASSERT_TRUE(group.Execute({{}, put}).ok());
  }
  Promotion promotion;
  ASSERT_TRUE(promotion.Inspect(group).ok());
  EXPECT_THAT(
      promotion.IncompleteTransactions(),
      testing::ElementsAre(testing::FieldsAre("1700000000000-open", IncompleteTransaction::State::kUndecided,
                                              testing::IsEmpty(), testing::IsEmpty(), testing::ElementsAre("x", "y"))));
}

TEST_F(PromotionTest, AlarmIsClearedSoThatLeasesCanEnd) {
  host::OfflineMachine group = OpenGroup();
  ASSERT_TRUE(group.Execute({{}, coord::RaiseFeatureLevel{coord::kFeatureLevelMax, {}}}).ok());
  ASSERT_TRUE(group.Execute({{}, coord::LeaseGrantRequest{1, 60}}).ok());
  ASSERT_TRUE(group.Execute({{}, coord::AlarmRequest{true, {ReplicaId(1), coord::AlarmType::kCorrupt}}}).ok());
  Promotion promotion;
  ASSERT_TRUE(promotion.Inspect(group).ok());
  ASSERT_TRUE(promotion.Prepare(group, /*wall_ns=*/1).ok());
  EXPECT_THAT(group.machine().alarms(), testing::IsEmpty());
  EXPECT_THAT(group.machine().Leases(), testing::IsEmpty());
  EXPECT_EQ(promotion.sessions_ended(), 1U);
}

}  // namespace
}  // namespace quorate::spaces
