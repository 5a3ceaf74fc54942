// Tests how Peers tracks liveness and detects repeated proposals.
#include "replica/peers.h"

#include <gtest/gtest.h>

namespace quorate::replica {
namespace {

constexpr ReplicaId kPeer(2);

TEST(PeersTest, DisconnectedPeerStaysLiveForGracePeriod) {
  Peers peers(10);
  EXPECT_FALSE(peers.IsLive(kPeer, 0)) << "never seen";
  for (const std::uint64_t lost_ns : {100, 200}) {
    peers.LinkUp(kPeer);
    EXPECT_TRUE(peers.IsLive(kPeer, 1'000'000));
    peers.LinkDown(kPeer, lost_ns);
    EXPECT_TRUE(peers.IsLive(kPeer, lost_ns + 9));
    EXPECT_FALSE(peers.IsLive(kPeer, lost_ns + 10));
  }
}

TEST(PeersTest, DuplicateOrLateProposalIsRepeat) {
  Peers peers(10);
  const auto is_repeat = [&](std::uint64_t incarnation, std::uint64_t proposal) {
    return peers.IsRepeat({kPeer, Incarnation(incarnation), ProposalId(proposal)});
  };
  EXPECT_FALSE(is_repeat(1, 5));
  EXPECT_TRUE(is_repeat(1, 5));
  EXPECT_TRUE(is_repeat(1, 4));
  EXPECT_FALSE(is_repeat(1, 6));
  EXPECT_FALSE(is_repeat(2, 1)) << "a new incarnation starts counting again";
  EXPECT_TRUE(is_repeat(1, 7));
}

}  // namespace
}  // namespace quorate::replica
