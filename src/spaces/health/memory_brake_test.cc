#include "spaces/health/memory_brake.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <string>

#include "base/time_units.h"
#include "spaces/cluster_testing.h"

namespace quorate::spaces {
namespace {

TEST(DecideBrakeTest, PausesOnlyAGrownGroupThatOthersCanServe) {
  // The threshold is 1200, the allowance of each group is 50, and memory is critical at 1500.
  const BrakeFacts grown{.memory = {.limit_bytes = 1600, .resident_bytes = 1300, .used_bytes = 1300},
                         .groups = 2,
                         .other_groups_bytes = 200,
                         .local_bytes = 551,
                         .baseline_bytes = 500,
                         .other_voters_with_memory = 2,
                         .is_spare = true};
  const auto critical_with = [](std::size_t others) {
    return [others](BrakeFacts& facts) {
      facts.memory.resident_bytes = 1500;
      facts.other_voters_with_memory = others;
      facts.is_spare = false;
    };
  };
  const auto offered = [](std::optional<std::uint64_t> leader_bytes, std::size_t others) {
    return [leader_bytes, others](BrakeFacts& facts) {
      facts.baseline_bytes.reset();
      facts.needs_snapshot_approval = true;
      facts.leader_bytes = leader_bytes;
      facts.other_voters_with_memory = others;
    };
  };
  const BrakeDecision runs;
  const BrakeDecision pauses{.pauses = true};
  const BrakeDecision skips{.pauses = true, .skips_backlog = true};
  const BrakeDecision approves{.approves_snapshot = true};
  struct Case {
    const char* name;
    std::function<void(BrakeFacts&)> change;
    BrakeDecision expected;
  };
  const Case cases[] = {
      {"grown", [](BrakeFacts&) {}, pauses},
      {"within its allowance", [](BrakeFacts& facts) { facts.local_bytes = 550; }, runs},
      {"the node has memory", [](BrakeFacts& facts) { facts.baseline_bytes.reset(); }, runs},
      {"needed for the quorum", [](BrakeFacts& facts) { facts.is_spare = false; }, runs},
      {"needed, but critical", critical_with(1), pauses},
      {"critical, but alone or all are full", critical_with(0), runs},
      {"the leader is larger", [](BrakeFacts& facts) { facts.leader_bytes = 900; }, pauses},
      {"the leader is as large", [](BrakeFacts& facts) { facts.leader_bytes = 551; }, pauses},
      {"the leader has shrunk too little", [](BrakeFacts& facts) { facts.leader_bytes = 151; }, pauses},
      {"the leader has shrunk", [](BrakeFacts& facts) { facts.leader_bytes = 150; }, skips},
      {"the leader does not say", [](BrakeFacts& facts) { facts.leader_bytes = 0; }, pauses},
      {"a snapshot before the leader's answer", offered(std::nullopt, 2), runs},
      {"a snapshot of an older leader", offered(0, 2), approves},
      {"a snapshot that fits", offered(1000, 2), approves},
      {"a snapshot above the threshold", offered(1001, 2), pauses},
      {"the same among full nodes", offered(1001, 0), approves},
      {"a snapshot above the limit among full nodes", offered(1401, 0), pauses},
  };
  for (const Case& each : cases) {
    BrakeFacts facts = grown;
    each.change(facts);
    EXPECT_EQ(DecideBrake(facts), each.expected) << each.name;
  }
}

// The test tells the brake of node 1 how much memory that node has. Node 1 leads "a" and the system group.
class MemoryBrakeTest : public ClusterTest {
 protected:
  void RunBrake(bool lacks_memory, std::uint64_t ns) {
    constexpr std::uint64_t kBrakeTickNs = 100 * kMillisecond;
    const MemoryUse memory{.limit_bytes = 1 << 20, .resident_bytes = 800 << 10, .used_bytes = 800 << 10};
    for (std::uint64_t elapsed_ns = 0; elapsed_ns < ns; elapsed_ns += kBrakeTickNs) {
      brake_.Tick(memory, lacks_memory);
      RunFor(kBrakeTickNs);
    }
  }
  // Key names stay in memory, and these exceed the allowance.
  void GrowUntilPaused() {
    RunBrake(/*lacks_memory=*/true, kSecond);
    for (int i = 0; i < 20; ++i) ASSERT_EQ(Put(2, a_, "k" + std::to_string(i) + std::string(10'000, 'x'), "v"), "ok");
    RunBrake(/*lacks_memory=*/true, 3 * kSecond);
    ASSERT_EQ(StateOfSmallReplica(), "lacks_memory");
  }
  std::string StateOfSmallReplica() {
    return std::string(coord::RulesOf(replica(1, a_)->host().backend().serving_state()).name);
  }

  MemoryBrake brake_{node(1).manager->context(), node(1).manager->replicas()};
};

TEST_F(MemoryBrakeTest, GrowingSpaceIsForwardedUntilTheNodeHasMemoryAgain) {
  GrowUntilPaused();
  const LogIndex applied = replica(1, a_)->host().machine().applied();

  EXPECT_FALSE(replica(1, a_)->is_leader());
  EXPECT_EQ(Put(1, a_, "forwarded", "v"), "ok");
  EXPECT_EQ(replica(1, a_)->host().machine().applied(), applied);
  EXPECT_EQ(Put(1, coord::kSystemGroup, "local", "v"), "ok");

  RunBrake(/*lacks_memory=*/false, 3 * kSecond);
  EXPECT_EQ(StateOfSmallReplica(), "serving");
  EXPECT_EQ(replica(1, a_)->stats().revision, replica(2, a_)->stats().revision);
}

TEST_F(MemoryBrakeTest, PausedReplicaResumesWhenTheQuorumNeedsIt) {
  GrowUntilPaused();

  Disconnect(3, {1, 2, 4, 5});
  RunBrake(/*lacks_memory=*/true, 5 * kSecond);

  EXPECT_EQ(brake_.paused_groups(), 0U);
  EXPECT_EQ(Put(2, a_, "k", "v"), "ok");
}

TEST_F(MemoryBrakeTest, PausedReplicaResumesWhenTheOtherVotersLoseEachOther) {
  GrowUntilPaused();

  Disconnect(3, {2});
  RunBrake(/*lacks_memory=*/true, 5 * kSecond);

  EXPECT_EQ(brake_.paused_groups(), 0U);
  EXPECT_EQ(Put(1, a_, "k", "v"), "ok");
}

}  // namespace
}  // namespace quorate::spaces
