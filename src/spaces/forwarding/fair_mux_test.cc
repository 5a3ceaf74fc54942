// Tests the framing and fairness of FairMux, and how QuotaShare divides a pool.
#include "spaces/forwarding/fair_mux.h"

#include <gtest/gtest.h>

#include "base/testing/golden_bytes.h"
#include "env/disk_testing.h"
#include "spaces/replicas/peer_router_testing.h"

namespace quorate::spaces::forwarding {
namespace {

// The fixture's link is a loopback: DeliverFrames hands the sent frames back to the same FairMux.
struct FairMuxTest : testing::Test, env::Transport, env::TransportListener, FairMux::Receiver {
  static constexpr NodeId kPeer{2};

  FairMuxTest() {
    router.Start(*this);
    router.OnLinkUp(MemberIdOf(kPeer), LinkId(1), {});
  }
  void Start(env::TransportListener*) override {}
  void Send(ReplicaId, Bytes frame) override {
    if (!IsHeartbeat(frame)) frames.push_back(std::move(frame));
  }
  void OnLinkUp(ReplicaId, LinkId, Incarnation) override {}
  void OnLinkDown(ReplicaId, LinkId) override {}
  void OnLinkRefused(ReplicaId) override {}
  void OnFrame(ReplicaId, LinkId, Bytes) override {}
  void OnMessage(NodeId, GroupId, const Bytes& message) override { sizes.push_back(message.size()); }
  void OnNodeLost(NodeId) override {}
  void OnDrained(GroupId group) override { drained.push_back(group.value); }

  std::size_t DeliverFrames() {
    executor.RunDue();
    std::size_t bytes = 0;
    for (const Bytes& frame : std::exchange(frames, {})) {
      bytes += frame.size();
      router.OnFrame(MemberIdOf(kPeer), LinkId(1), frame);
    }
    return bytes;
  }

  env::ManualExecutor executor;
  host::PeerTable peers{ReplicaId(1), /*silent_after_ticks=*/1};
  PeerRouter router{*this, peers};
  FairMux mux{router, Channel::kForwarding, executor, *this};
  std::vector<Bytes> frames;
  std::vector<std::size_t> sizes;
  std::vector<std::uint64_t> drained;
};

TEST_F(FairMuxTest, MessagesOfOneTurnShareAFrame) {
  mux.Send(kPeer, GroupId(7), "a");
  mux.Send(kPeer, GroupId(8), "bc");
  executor.RunDue();
  ASSERT_EQ(frames.size(), 1U);
  EXPECT_EQ(HexBytes(frames[0]), "630400070101610801026263");
}

TEST_F(FairMuxTest, LargeMessageDelaysOnlyItsOwnQueue) {
  constexpr std::size_t kLarge = 4 * FairMux::kWindowBytes;
  mux.Send(kPeer, GroupId(7), std::string(kLarge, 'x'));
  mux.Send(kPeer, GroupId(7), "a");
  mux.Send(kPeer, GroupId(8), "bc");
  while (const std::size_t bytes = DeliverFrames()) EXPECT_LE(bytes, FairMux::kWindowBytes + 2 * FairMux::kChunkBytes);
  EXPECT_EQ(sizes, (std::vector<std::size_t>{2, kLarge, 1}));
}

TEST_F(FairMuxTest, PartialMessageIsDroppedWhenLinkIsReplaced) {
  mux.Send(kPeer, GroupId(7), std::string(2 * FairMux::kWindowBytes, 'x'));
  DeliverFrames();
  router.OnLinkUp(MemberIdOf(kPeer), LinkId(2), {});
  mux.Send(kPeer, GroupId(7), "a");
  DeliverFrames();
  EXPECT_EQ(sizes, std::vector<std::size_t>{1});
}

TEST_F(FairMuxTest, QueuesTakeTurnsAndReportWhenTheyAreEmpty) {
  for (const char* message : {"a", "bc"}) mux.Send(kPeer, GroupId(7), message);
  mux.Send(kPeer, GroupId(8), "defg");
  EXPECT_EQ(executor.waiting(), 1U);
  EXPECT_EQ(mux.QueuedBytes(kPeer, GroupId(7)), 3U);
  EXPECT_EQ(mux.QueuedBytes(kPeer, GroupId(9)), 0U);
  EXPECT_TRUE(mux.HasCapacity(kPeer, GroupId(7)));
  DeliverFrames();
  EXPECT_EQ(sizes, (std::vector<std::size_t>{1, 4, 2}));
  EXPECT_EQ(drained, (std::vector<std::uint64_t>{8, 7}));
  EXPECT_EQ(executor.waiting(), 0U);
}

TEST_F(FairMuxTest, MessageWithoutALinkIsDropped) {
  router.OnLinkDown(MemberIdOf(kPeer), LinkId(1));
  mux.Send(kPeer, GroupId(7), "a");
  mux.Send(NodeId(3), GroupId(7), "a");
  EXPECT_EQ(DeliverFrames(), 0U);
}

TEST_F(FairMuxTest, FullWindowHoldsMessagesUntilAnAcknowledgement) {
  // A chunk of this size has a header of 5 bytes.
  for (int i = 0; i < 32; ++i) mux.Send(kPeer, GroupId(7), std::string(FairMux::kChunkBytes - 5, 'x'));
  mux.Send(kPeer, GroupId(7), "a");
  executor.RunDue();
  EXPECT_EQ(frames.size(), 32U);
  EXPECT_EQ(mux.QueuedBytes(kPeer, GroupId(7)), 1U);
  router.OnFrame(MemberIdOf(kPeer), LinkId(1), Bytes(Unhex("630401")));
  executor.RunDue();
  EXPECT_EQ(HexBytes(frames.back()), "63040007010161");
}

TEST_F(FairMuxTest, IdleReceiverAcknowledgesAnEighthOfTheWindow) {
  mux.Send(kPeer, GroupId(7), std::string(4 * (FairMux::kChunkBytes - 5), 'x'));
  DeliverFrames();
  executor.RunDue();
  ASSERT_EQ(frames.size(), 1U);
  EXPECT_EQ(HexBytes(frames[0]), "6304808010");
}

TEST_F(FairMuxTest, TruncatedChunkIsNotDelivered) {
  router.OnFrame(MemberIdOf(kPeer), LinkId(1), Bytes(Unhex("6304000701016108010262")));
  EXPECT_EQ(sizes, std::vector<std::size_t>{1});
}

TEST(QuotaShareTest, GreedySharesLeaveCapacityForANewShare) {
  QuotaPool pool{.size = 900};
  QuotaShare first(pool), second(pool);
  while (first.CanAcquire(1)) first.Acquire(1);
  EXPECT_EQ(first.used(), 450U);
  for (int round = 0; round < 900; ++round) {
    first.Release(1);
    for (QuotaShare* share : {&first, &second}) share->Acquire(share->CanAcquire(1) ? 1 : 0);
  }
  EXPECT_EQ(first.used(), 300U);
  EXPECT_EQ(second.used(), 300U);
  EXPECT_TRUE(QuotaShare(pool).CanAcquire(1));
}

}  // namespace
}  // namespace quorate::spaces::forwarding
