#include "host/serving_rule.h"

#include <gtest/gtest.h>

namespace quorate::host {
namespace {

TEST(ServingRuleTest, OfSeveralReasonsTheOneThatAllowsLeastCounts) {
  using coord::ServingState;
  using replica::AsideReason;
  struct Case {
    ServingState node;
    ReplicaFacts replica;
    ServingState expected;
  };
  const ServingState healthy = ServingState::kServing;
  const Case cases[] = {
      {healthy, {}, ServingState::kServing},
      {healthy, {.votes_or_reads = false}, ServingState::kNotVoter},
      {healthy, {.votes_or_reads = false, .loads_snapshot = true}, ServingState::kLoadingSnapshot},
      {healthy, {.loads_snapshot = true, .aside = AsideReason::kSnapshot}, ServingState::kAwaitsSnapshot},
      {healthy, {.joining = true, .aside = AsideReason::kSnapshot}, ServingState::kJoining},
      {healthy, {.deleted = true, .aside = AsideReason::kDisk}, ServingState::kDeleted},
      {ServingState::kAwaitsConvertedData, {.joining = true}, ServingState::kAwaitsConvertedData},
      {ServingState::kServerListConflict, {.quarantined = true}, ServingState::kQuarantined},
  };
  for (const Case& each : cases) {
    EXPECT_EQ(coord::RulesOf(ServingStateOf(each.node, each.replica)).name, coord::RulesOf(each.expected).name);
  }
}

}  // namespace
}  // namespace quorate::host
