// Tests the framing and fairness of FairMux, and how QuotaShare divides a pool.
#include "spaces/forwarding/fair_mux.h"

#include <gtest/gtest.h>

#include "base/testing/golden_bytes.h"
#include "env/disk_testing.h"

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
  void Send(ReplicaId, Bytes frame) override { frames.push_back(std::move(frame)); }
  void OnLinkUp(ReplicaId, LinkId, Incarnation) override {}
  void OnLinkDown(ReplicaId, LinkId) override {}
  void OnLinkRefused(ReplicaId) override {}
  void OnFrame(ReplicaId, LinkId, Bytes) override {}
  void OnMessage(NodeId, GroupId, const Bytes& message) override { sizes.push_back(message.size()); }
  void OnNodeLost(NodeId) override {}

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
  PeerRouter router{*this, 1};
  FairMux mux{router, Channel::kForwarding, executor, *this};
  std::vector<Bytes> frames;
  std::vector<std::size_t> sizes;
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
