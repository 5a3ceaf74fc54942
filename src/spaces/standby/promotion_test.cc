// Tests what the promotion of a standby reports about the entries of the ledger.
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

TEST(Promotion, OpenLedgerEntryIsUndecidedEvenIfNoSpaceHasPreparedIt) {
  env::ManualExecutor executor;
  store::MemoryStorage storage;
  auto engine = std::make_unique<store::MemoryEngine>(storage, executor);
  std::unique_ptr<coord::Machine> machine = coord::Machine::Make({}, *engine);
  const auto run_until = [&executor](const std::function<bool()>& condition) {
    executor.RunFor(kSecond);
    return condition();
  };
  host::OfflineMachine group(coord::kSystemGroup, run_until, std::move(engine), std::move(machine));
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

}  // namespace
}  // namespace quorate::spaces
