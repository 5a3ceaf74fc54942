#include "host/membership/group_control.h"

#include <gtest/gtest.h>

#include <set>

#include "host/membership/group_testing.h"
#include "host/peers/peer_table_testing.h"

namespace quorate::members {
namespace {

TEST(GroupControlTest, LeadsOnlyOnceLeadershipIsEstablished) {
  FakeGroup group;
  const host::PeerTable peers = host::TableWithPeers(ReplicaId(9), {});
  const GroupControl control(group, peers);
  EXPECT_FALSE(control.leads());
  group.current_status.leadership.role = consensus::Role::kLeader;
  EXPECT_FALSE(control.leads()) << "elected, and nobody knows it yet";
  group.current_status.leadership.established = true;
  EXPECT_TRUE(control.leads());
  group.current_status.leadership.role = consensus::Role::kFollower;
  EXPECT_FALSE(control.leads());
}

TEST(GroupControlTest, CaughtUpListsLivePeersNearTheCommitIndex) {
  FakeGroup group;
  group.current_status.commit = LogIndex(5'000);
  host::PeerTable peers = host::TableWithPeers(ReplicaId(9), {});
  const auto add = [&](std::uint64_t id, std::uint64_t match, bool live = true, bool snapshot = false) {
    replica::PeerProgress& peer = group.peers[ReplicaId(id)];
    peer.match = LogIndex(match);
    peer.live = live;
    peer.snapshot = snapshot;
    host::ConnectPeer(peers, ReplicaId(id));
  };
  add(1, 5'000);
  add(2, 4'000);
  add(3, 3'999);
  add(4, 5'000, /*live=*/false);
  add(5, 5'000, /*live=*/true, /*snapshot=*/true);
  add(7, 5'000);
  peers.RowOf(NodeId(7)).silent = true;
  EXPECT_EQ(GroupControl(group, peers).CaughtUp(), (std::set{ReplicaId(1), ReplicaId(2)}));
  group.current_status.commit = LogIndex(10);
  group.peers.clear();
  add(6, 0);
  EXPECT_TRUE(GroupControl(group, peers).CaughtUp().empty()) << "of whom nothing is known";
}

}  // namespace
}  // namespace quorate::members
