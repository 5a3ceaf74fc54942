// Tests a node whose disk is full while the leaders of its replicas continue to write.
#include "spaces/replicas/replica_set.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "spaces/cluster_testing.h"

namespace quorate::spaces {
namespace {

class FullFollowerTest : public ClusterTest, public testing::WithParamInterface<consensus::Protocol> {
 protected:
  static constexpr std::uint64_t kQueueBytesMax = 256 << 10;
  static constexpr std::size_t kValueBytes = 32 << 10;

  FullFollowerTest()
      : ClusterTest([this](SpaceManagerOptions& options) {
          options.log_queue_bytes_max = kQueueBytesMax;
          options.close_link = [this](NodeId peer) { links_to_close_.insert(peer.value); };
        }) {}

  GroupId CreateSpaceLedBy(const std::string& leader, const std::string& name) {
    coord::Space space = SpaceOn(name, {"n1", "n2", "n3"});
    space.protocol = GetParam();
    const GroupId group = *Call<Result<GroupId>>(admin(), &SpaceAdmin::Create, space);
    RunFor(kSecond);
    EXPECT_EQ(TextOf(Call(admin(), &SpaceAdmin::MoveLeader, name, leader)), "ok");
    RunFor(kSecond);
    return group;
  }

  std::set<std::uint64_t> links_to_close_;
};

TEST_P(FullFollowerTest, LogQueueStaysBoundedAndReplicasCatchUpOverNewLinks) {
  const std::vector<GroupId> groups = {CreateSpaceLedBy("n1", "b"), CreateSpaceLedBy("n2", "c"),
                                       CreateSpaceLedBy("n3", "d")};
  node(3).disk.SetCapacity(node(3).disk.used());
  for (char letter = 'a'; letter <= 'p'; ++letter) {
    for (const GroupId group : {groups[0], groups[1]}) {
      ASSERT_EQ(Put(1, group, "k", std::string(kValueBytes, letter)), "ok");
    }
  }
  EXPECT_NE(Put(1, groups[2], "k", "lost"), "ok") << "n3 leads this space, and drops the proposal";
  EXPECT_EQ(Put(1, groups[2], "k", std::string(kValueBytes, 'p')), "ok") << "another node must have taken over";
  RunFor(kSecond);
  EXPECT_GT(node(3).log->queued_bytes(), kQueueBytesMax);
  EXPECT_LT(node(3).log->queued_bytes(), kQueueBytesMax + 2 * kValueBytes);
  EXPECT_GT(node(3).manager->replicas().dropped_frames(), 0u);
  EXPECT_TRUE(links_to_close_.empty()) << "a new link would not help yet";

  node(3).disk.SetCapacity(0);
  ASSERT_TRUE(RunUntil([this] { return !links_to_close_.empty(); }));
  EXPECT_EQ(links_to_close_, (std::set<std::uint64_t>{1, 2}));
  // The catch-up can exceed the limit again, because this limit is smaller than a leader's window.
  for (int round = 0; round < 50; ++round) {
    for (const std::uint64_t peer : std::exchange(links_to_close_, {})) {
      Disconnect(3, {peer});
      Connect(3, peer);
    }
    RunFor(100 * kMillisecond);
  }
  EXPECT_TRUE(links_to_close_.empty());
  for (const GroupId group : groups) {
    EXPECT_EQ(replica(3, group)->host().machine().applied(), replica(1, group)->host().machine().applied());
    EXPECT_TRUE(Get(3, group, "k") == std::string(kValueBytes, 'p'));
  }
}

INSTANTIATE_TEST_SUITE_P(AllProtocols, FullFollowerTest,
                         testing::Values(consensus::Protocol::kRaft, consensus::Protocol::kPaxos,
                                         consensus::Protocol::kZab));

}  // namespace
}  // namespace quorate::spaces
