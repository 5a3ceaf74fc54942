// Tests SnapshotSender message by message. The test plays the receivers.
#include "replica/snapshot_sender.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "replica/snapshot_testing.h"

namespace quorate::replica {
namespace {

// Snapshot n reaches entry 1000 + n. Its header ends at byte 50, its rows at byte 300, and the file at byte 544.
class SnapshotSenderTest : public ::testing::Test, public SnapshotSenderHost {
 protected:
  static constexpr ReplicaId kTwo{2}, kThree{3}, kFour{4};

  SnapshotSenderTest() { Restart(); }
  void Restart() { sender_.emplace(options_, loop_, loop_, *this); }
  Result<std::shared_ptr<SnapshotStream>> OpenSnapshotStream() override {
    if (!can_open_) return Status::Unavailable("busy");
    const auto source = std::make_shared<RowsSource>(MakeRows(2, 106), loop_);
    sources_.push_back(source);
    SnapshotHeader header = MakeHeader(sources_.size());
    header.meta.last = LogIndex(1000 + sources_.size());
    return std::make_shared<SnapshotStream>(header, source, loop_);
  }
  bool SnapshotIsUseful(const consensus::SnapshotMeta& meta) const override { return meta.id >= first_useful_; }
  void SendSnapshotMessage(ReplicaId to, const SnapshotMessage& message) override { trace_.Add(to, message); }
  bool IsCongested(ReplicaId) const override { return congested_; }
  void OnSnapshotSent(ReplicaId to, const consensus::SnapshotMeta& meta, bool delivered) override {
    trace_.Add(to, (delivered ? "delivered " : "failed ") + std::to_string(meta.id));
  }

  // These return the sender's output. Each step takes a millisecond, and RunTo counts from the start of the test.
  std::string Step(std::uint64_t ns = kMillisecond) {
    loop_.RunFor(ns);
    return trace_.Take();
  }
  std::string RunTo(std::uint64_t ms) { return Step(kSecond + ms * kMillisecond - loop_.MonotonicNs()); }
  std::string Send(ReplicaId to = kTwo) {
    sender_->Send(to, 9);
    return Step();
  }
  std::string Want() {
    sender_->OnWanted(kTwo, 9);
    return Step();
  }
  template <class Message>
  std::string Reply(const Message& message, ReplicaId from = kTwo) {
    sender_->OnMessage(from, message);
    return Step();
  }
  std::string Accept(std::uint64_t offset) { return Reply(SnapshotAccept{1, offset}); }
  std::string Keep(std::uint64_t offset) { return Reply(SnapshotProgress{1, offset, false}); }
  std::string Done() { return Reply(SnapshotProgress{1, 544, true}); }
  std::string Disconnect(ReplicaId peer = kTwo) {
    sender_->OnLinkDown(peer);
    return Step();
  }
  std::string InFlight() const {
    const auto all = sender_->under_way();
    return all ? std::to_string(all->last.value) + "/" + std::to_string(all->bytes) : "none";
  }

  VirtualLoop loop_;
  SnapshotTrace trace_;
  SnapshotSenderOptions options_{.window_bytes = 150,
                                 .window_bytes_max = 150,
                                 .frame_bytes = 100,
                                 .keep_ns = 3 * kSecond,
                                 .share_ns = kSecond / 10,
                                 .stall_ns = 2 * kSecond};
  bool can_open_ = true;
  bool congested_ = false;
  std::uint64_t first_useful_ = 0;
  std::vector<std::weak_ptr<RowsSource>> sources_;
  std::optional<SnapshotSender> sender_;
};

TEST_F(SnapshotSenderTest, FrameIsSentOnlyIfItFitsIntoTheWindow) {
  EXPECT_EQ(Send(), "2 offer 1");
  EXPECT_EQ(RunTo(20), "");
  EXPECT_EQ(Accept(0), "2 data 0-50, 2 data 50-150");
  EXPECT_EQ(Keep(151), "") << "more than was sent";
  EXPECT_EQ(Keep(99), "");
  EXPECT_EQ(Keep(100), "2 data 150-250");
  EXPECT_EQ(Keep(50), "");
  EXPECT_EQ(sender_->progress(kTwo), (std::pair<std::uint64_t, std::uint64_t>(100, 300)));
  EXPECT_EQ(Keep(250), "2 data 250-300, 2 data 300-400");
  EXPECT_EQ(Keep(400), "2 data 400-500, 2 data 500-544 last");
  EXPECT_EQ(sources_[0].lock()->reads, 2);
  EXPECT_EQ(Done(), "2 delivered 1");
  EXPECT_FALSE(sender_->progress(kTwo));
}

TEST_F(SnapshotSenderTest, AcceptResumesAtAnyOffsetThatWasReached) {
  Send();
  Accept(0);
  EXPECT_EQ(Accept(300), "2 data 300-400");
  EXPECT_EQ(Accept(544), "2 data 544-544 last");
  EXPECT_EQ(RunTo(50), "");
  sender_->OnMessage(kTwo, SnapshotAccept{1, 544});
  EXPECT_EQ(Accept(20), "2 data 20-50, 2 data 50-150") << "the read in flight is obsolete";
  EXPECT_EQ(Accept(500), "2 data 500-544 last");
  EXPECT_EQ(Accept(545), "2 failed 1");
}

TEST_F(SnapshotSenderTest, FramesFromBeforeARepeatedAcceptCanStillBeAcknowledged) {
  Send();
  Accept(0);
  sender_->OnMessage(kTwo, SnapshotAccept{1, 0});
  EXPECT_EQ(Keep(150), "2 data 150-250, 2 data 250-300");
}

TEST_F(SnapshotSenderTest, EarlyAcknowledgementOfARepeatedFrameDoesNotKeepTheWindowSmall) {
  options_.frame_bytes = 10;
  options_.window_bytes = 40;
  options_.window_bytes_max = 1000;
  Restart();
  Send();
  Accept(0);
  Step(200 * kMillisecond);
  Accept(0);
  Keep(40);
  Step(200 * kMillisecond);
  EXPECT_TRUE(Keep(80).ends_with("2 data 130-140"));
}

TEST_F(SnapshotSenderTest, AtMostOnePieceIsSentPerTurnOfTheLoop) {
  Send();
  Accept(0);
  for (const std::uint64_t kept : {150, 300}) sender_->OnMessage(kTwo, SnapshotProgress{1, kept, false});
  EXPECT_EQ(trace_.Take(), "2 data 150-250, 2 data 250-300");
  EXPECT_EQ(Step(), "2 data 300-400");
}

TEST_F(SnapshotSenderTest, StatusCountsTransfersAndTheTimeSinceTheFirstAccept) {
  using Counts = std::vector<std::uint64_t>;
  const auto counts = [this] {
    const SnapshotSenderStatus s = sender_->status();
    return Counts{s.sending, s.bytes_sent, s.sending_ns, s.delivered, s.failed};
  };
  Send();
  Send(kThree);
  Accept(0);
  Accept(0);
  EXPECT_EQ(counts(), (Counts{2, 300, 2 * kMillisecond, 0, 0}));
  Done();
  EXPECT_EQ(counts(), (Counts{1, 300, 2 * kMillisecond, 1, 0}));
  Disconnect(kThree);
  EXPECT_EQ(counts(), (Counts{0, 300, 2 * kMillisecond, 1, 1}));
}

TEST_F(SnapshotSenderTest, RepliesAboutAnotherTransferDoNotAffectThisOne) {
  Send();
  EXPECT_EQ(Reply(SnapshotAccept{7, 0}), "2 stopped 7");
  EXPECT_EQ(Reply(SnapshotRefused{7, "no"}), "");
  EXPECT_EQ(Reply(SnapshotProgress{1, 0, true}, kThree), "");
  EXPECT_EQ(Disconnect(kThree), "");
  EXPECT_EQ(Done(), "2 delivered 1");
}

TEST_F(SnapshotSenderTest, WantedTransferIsReportedOnlyIfTheCoreAlsoRequestsIt) {
  EXPECT_EQ(Want(), "2 offer 1 wanted");
  EXPECT_EQ(Want(), "2 offer 1 wanted");
  EXPECT_EQ(sender_->status().sending, 1u);
  EXPECT_EQ(Done(), "");
  Want();
  EXPECT_EQ(RunTo(1500), "");
  Want();
  EXPECT_EQ(Send(), "");
  EXPECT_EQ(Want(), "");
  EXPECT_EQ(RunTo(3499), "") << "the last offer restarted the timeout";
  EXPECT_EQ(Step(), "2 failed 1");
}

TEST_F(SnapshotSenderTest, RefusalStopsTheDataAndFailsTheTransferASecondLater) {
  Send();
  Accept(0);
  RunTo(10);
  for (int i = 0; i < 2; ++i) EXPECT_EQ(Reply(SnapshotRefused{1, "no"}), "");
  EXPECT_EQ(Keep(150), "");
  EXPECT_EQ(RunTo(1009), "");
  EXPECT_EQ(Step(), "2 failed 1");
  EXPECT_EQ(Send(), "2 offer 2");
}

TEST_F(SnapshotSenderTest, StateThatCannotBeOpenedFailsTheTransferASecondLater) {
  can_open_ = false;
  EXPECT_EQ(Send(), "");
  EXPECT_EQ(InFlight(), "none");
  EXPECT_EQ(sender_->progress(kTwo).value().second, 0u);
  EXPECT_EQ(Reply(SnapshotAccept{0, 0}), "2 stopped 0");
  EXPECT_EQ(RunTo(999), "");
  EXPECT_EQ(Step(), "2 failed 0");
}

TEST_F(SnapshotSenderTest, ReadErrorStopsTheReceiverAndDiscardsTheSource) {
  Send();
  sources_[0].lock()->failure = Status::Unavailable("input/output error");
  EXPECT_EQ(Accept(0), "2 data 0-50, 2 stopped 1, 2 failed 1");
  EXPECT_EQ(Send(), "2 offer 2");
}

TEST_F(SnapshotSenderTest, CongestionSuspendsTheTimeoutOnlyIfNoReplyIsDue) {
  Send();
  congested_ = true;
  EXPECT_EQ(Accept(0), "");
  EXPECT_EQ(RunTo(3000), "");
  congested_ = false;
  EXPECT_EQ(RunTo(3100), "2 data 0-50, 2 data 50-150");
  congested_ = true;
  EXPECT_EQ(Keep(100), "");
  EXPECT_EQ(RunTo(5099), "");
  EXPECT_EQ(Step(), "2 failed 1");
}

TEST_F(SnapshotSenderTest, WaitingForTheRateIsNoStall) {
  options_.rate_bytes = 10;
  Restart();
  Send();
  Accept(0);
  EXPECT_EQ(RunTo(4000), "");  // The bucket began with one second's worth.
  EXPECT_EQ(RunTo(4010), "2 data 0-50");
  EXPECT_EQ(RunTo(5900), "") << "the receiver has the whole timeout for its reply";
  EXPECT_EQ(RunTo(6010), "2 failed 1");
}

TEST_F(SnapshotSenderTest, BurstIsATenthOfTheRate) {
  options_.rate_bytes = 2500;
  options_.window_bytes = 1000;
  Restart();
  Send();
  RunTo(10);
  EXPECT_EQ(Accept(0), "2 data 0-50, 2 data 50-150, 2 data 150-250");
  EXPECT_EQ(RunTo(29), "");
  EXPECT_EQ(Step(), "2 data 250-300");
}

TEST_F(SnapshotSenderTest, NewestSourceIsSharedWhileItIsYoungOrNoMoreMayBeOpened) {
  options_.sources_max = 2;
  Restart();
  Send();
  RunTo(100);
  EXPECT_EQ(Send(kThree), "3 offer 1");
  EXPECT_EQ(Send(kFour), "4 offer 2");
  RunTo(500);
  EXPECT_EQ(Send(ReplicaId(5)), "5 offer 2");
}

TEST_F(SnapshotSenderTest, MemberResumesItsSourceUnlessItWasDeliveredOrIsUseless) {
  Send();
  EXPECT_EQ(Disconnect(), "2 failed 1");
  RunTo(200);
  EXPECT_EQ(Send(kThree), "3 offer 2");
  EXPECT_EQ(Send(), "2 offer 1");
  Done();
  EXPECT_EQ(Send(), "2 offer 2");
  first_useful_ = 3;
  Disconnect();
  EXPECT_TRUE(sources_[0].expired());
  EXPECT_EQ(Send(), "2 offer 3");
}

TEST_F(SnapshotSenderTest, SourceStaysPinnedForTheKeepTimeAfterItsLastUse) {
  options_.keep_ns = kSecond;
  Restart();
  Send();
  EXPECT_EQ(RunTo(2999), "2 failed 1");
  EXPECT_FALSE(sources_[0].expired());
  Step();
  EXPECT_TRUE(sources_[0].expired());
  EXPECT_EQ(loop_.pending(), 0u);
}

TEST_F(SnapshotSenderTest, UnderWayCoversTransfersAndInstallationsOfConnectedMembers) {
  Send();
  Accept(0);
  RunTo(200);
  Send(kThree);
  EXPECT_EQ(InFlight(), "1001/300");
  Done();
  EXPECT_EQ(InFlight(), "1001/300");
  Send();
  EXPECT_EQ(InFlight(), "1002/232");
  Reply(SnapshotProgress{2, 544, true});
  Disconnect(kThree);
  Disconnect();
  EXPECT_EQ(InFlight(), "none");
}

TEST_F(SnapshotSenderTest, StopAllFailsTransfersAndReleasesEverything) {
  Send();
  Send(kThree);
  Done();
  sender_->OnMessage(kThree, SnapshotAccept{1, 0});
  sender_->Send(kFour, 9);
  sender_->StopAll();
  EXPECT_EQ(Step(), "3 stopped 1, 3 failed 1, 4 stopped 0, 4 failed 0");
  EXPECT_EQ(InFlight(), "none");
  EXPECT_TRUE(sources_[0].expired());
}

TEST_F(SnapshotSenderTest, LateReadErrorDoesNotFailTheNextTransfer) {
  Send();
  sources_[0].lock()->failure = Status::Unavailable("input/output error");
  sender_->OnMessage(kTwo, SnapshotAccept{1, 50});
  sender_->StopAll();
  EXPECT_EQ(Send(), "2 stopped 1, 2 failed 1, 2 offer 2");
}

TEST_F(SnapshotSenderTest, DestroyedSenderLeavesNoTimerAndSendsNothing) {
  Send();
  sender_->Send(kThree, 9);
  sender_.reset();
  EXPECT_EQ(Step(), "");
  EXPECT_EQ(loop_.pending(), 0u);
}

TEST_F(SnapshotSenderTest, ReceiverThatKeepsEveryByteButNeverFinishesTimesOut) {
  Send();
  for (const std::uint64_t offset : {0, 300, 544}) Accept(offset);
  EXPECT_EQ(RunTo(2010), "2 failed 1");
}

TEST_F(SnapshotSenderTest, DisconnectBetweenTwoFramesEndsTheTransfer) {
  Send();
  Accept(0);
  sender_->OnMessage(kTwo, SnapshotProgress{1, 100, false});
  EXPECT_EQ(Disconnect(), "2 data 150-250, 2 failed 1");
}

TEST_F(SnapshotSenderTest, RepeatedRequestsNeitherReadNorPinTheSourceTwice) {
  Want();
  Want();
  sender_->OnMessage(kTwo, SnapshotAccept{1, 50});
  Accept(50);
  EXPECT_EQ(sources_[0].lock()->reads, 1);
  first_useful_ = 2;
  Done();
  EXPECT_TRUE(sources_[0].expired());
}

}  // namespace
}  // namespace quorate::replica
