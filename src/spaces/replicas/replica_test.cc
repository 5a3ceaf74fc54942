// Tests what running replicas report, how they are audited, and how they end.
#include "spaces/replicas/replica.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "spaces/cluster_testing.h"

namespace quorate::spaces {
namespace {

class ReplicaTest : public ClusterTest {
 protected:
  ReplicaTest()
      : ClusterTest([this](SpaceManagerOptions& options) {
          options.linger_ns = 100 * kMillisecond;
          options.save_final_snapshot = [this](Replica&, Done done) { pending_saves_.push_back(std::move(done)); };
        }) {}

  std::vector<Done> pending_saves_;
};

TEST_F(ReplicaTest, LoadOfAQuiescedReplicaIsMeasuredAgainWhenItIsUsed) {
  RunFor(3 * kSecond);
  ASSERT_TRUE(replica(1, a_)->stats().quiesced);
  ASSERT_EQ(replica(1, a_)->load(), 0u);
  for (int i = 0; i < 80; ++i) backend(1, a_).ReadBarrier({}, [](const Status&) {});
  ASSERT_TRUE(RunUntil([this] { return replica(1, a_)->load() != 0; }, 2 * kSecond));
  EXPECT_EQ(replica(1, a_)->load(), 10u) << "the average over eight seconds";
}

TEST_F(ReplicaTest, ForceDeletedReplicaKeepsItsDataUntilItsFinalSnapshotIsSaved) {
  const GroupId b = CreateSpace("b", {"n2"});
  ASSERT_EQ(TextOf(Call(admin(), &SpaceAdmin::Delete, "b", true)), "ok");
  RunFor(kSecond);
  EXPECT_EQ(replica(2, b), nullptr);
  ASSERT_TRUE(node(2).space_rows.contains(b));
  ASSERT_EQ(pending_saves_.size(), 1u);
  pending_saves_.front()({});
  RunFor(kSecond);
  EXPECT_FALSE(node(2).space_rows.contains(b));
  EXPECT_EQ(row(b), nullptr);
}

TEST_F(ReplicaTest, AuditorsFallSilentOnceAllReplicasAgree) {
  ASSERT_EQ(Put(1, coord::kSystemGroup, "k", "v"), "ok");
  const LogIndex written = node(1).system->machine().applied();
  RunFor(4 * kSecond);
  EXPECT_GE(node(2).auditor->system_group_agreed(), written);
  EXPECT_TRUE(node(2).auditor->differing().empty());
  const int frames_before = FramesSent(Channel::kAudit);
  RunFor(2 * kSecond);
  EXPECT_EQ(FramesSent(Channel::kAudit), frames_before);
}

}  // namespace
}  // namespace quorate::spaces
