// Tests SnapshotReceiver message by message. The test plays the sender.
#include "replica/snapshot_receiver.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/time_units.h"
#include "env/memory_disk.h"
#include "replica/snapshot_directory.h"
#include "replica/snapshot_testing.h"

namespace quorate::replica {
namespace {

// The file of snapshot 77 has 544 bytes. Its header ends at byte 50.
class SnapshotReceiverTest : public ::testing::Test, public SnapshotReceiverHost {
 protected:
  static constexpr ReplicaId kOne{1}, kThree{3};

  SnapshotReceiverTest() {
    SnapshotWriter writer;
    file_ = writer.Header(MakeHeader());
    file_ += writer.End();
    EXPECT_TRUE(PrepareSnapshotDirectory(disk_).ok());
    const SnapshotReceiverOptions options{
        .cluster = MakeHeader().cluster, .sync_bytes = 200, .buffer_bytes_max = 300, .keep_ns = 2 * kSecond};
    receiver_.emplace(options, disk_, loop_, loop_, *this);
  }
  std::string WhyNotSnapshot(const SnapshotOffer&) const override { return {}; }
  Status CheckSnapshot(const SnapshotHeader&) override { return header_check_; }
  void SendSnapshotMessage(ReplicaId to, const SnapshotMessage& message) override { trace_.Add(to, message); }
  void OnSnapshotReceived(ReplicaId from, const SnapshotHeader&, bool wanted) override {
    trace_.Add(from, wanted ? "received wanted" : "received");
  }

  // These return the receiver's output. A sync completes only in Wait.
  std::string Wait(std::uint64_t ms = 0) {
    loop_.RunFor(ms * kMillisecond);
    return trace_.Take();
  }
  template <class Message>
  std::string Deliver(const Message& message, ReplicaId from = kOne) {
    receiver_->OnMessage(from, message);
    return trace_.Take();
  }
  std::string Offer(ReplicaId from = kOne) { return Deliver(offer_, from); }
  std::string Data(std::uint64_t begin, std::uint64_t end) {
    return Deliver(SnapshotData{offer_.meta.id, begin, end == 544, Bytes(file_.substr(begin, end - begin))});
  }
  std::string AllData() {
    Data(0, 300);
    Wait();
    Data(300, 544);
    return Wait();
  }
  bool HasNoFiles() const { return disk_.List(kSnapshotDirectory)->empty(); }

  VirtualLoop loop_;
  env::MemoryDisk disk_{loop_, 1};
  SnapshotTrace trace_;
  std::string file_;
  Status header_check_;
  SnapshotOffer offer_{MakeHeader().meta, 9, 500, false};
  const Status disk_error_ = Status::Unavailable("input/output error");
  std::optional<SnapshotReceiver> receiver_;
};

TEST_F(SnapshotReceiverTest, OneBufferFillsDuringTheSyncOfAnotherAndTheEndIsReportedWhenDurable) {
  disk_.Install(SnapshotPartPath(77), std::string(600, 'x'));
  EXPECT_EQ(Offer(), "1 accept 0");
  EXPECT_EQ(Data(0, 100), "1 kept 100");
  EXPECT_EQ(Data(100, 199), "1 kept 199");
  EXPECT_EQ(Data(199, 200), "1 kept 200");
  EXPECT_EQ(Data(200, 399), "1 kept 399");
  EXPECT_EQ(Data(399, 500), "");
  disk_.SetLatency([](const std::string&, std::uint64_t) { return kMillisecond; });
  EXPECT_EQ(Wait(), "1 kept 500");
  EXPECT_EQ(Data(500, 544), "");
  EXPECT_EQ(Wait(1), "");
  EXPECT_EQ(Wait(1), "1 done 544, 1 received");
  disk_.Crash(env::Survival::kNothing);
  EXPECT_EQ(disk_.Content(SnapshotPath(77)), file_);
}

TEST_F(SnapshotReceiverTest, GapIsRequestedAgainAndOverlapIsSkipped) {
  Offer();
  Data(0, 30);
  EXPECT_EQ(Data(31, 60), "1 accept 30");
  EXPECT_EQ(Data(10, 20), "");
  EXPECT_EQ(Data(20, 60), "1 kept 60");
  EXPECT_EQ(Offer(), "1 accept 60");
  EXPECT_EQ(Offer(kThree), "3 accept 0");
}

TEST_F(SnapshotReceiverTest, StaleOrUnwantedOfferIsRefused) {
  Offer();
  EXPECT_EQ(Deliver(SnapshotOffer{offer_.meta, 8, 0, false}, kThree), "3 refused 77");
  EXPECT_EQ(Deliver(SnapshotOffer{offer_.meta, 10, 0, true}, kThree), "3 refused 77");
  EXPECT_EQ(AllData(), "1 done 544, 1 received");
}

TEST_F(SnapshotReceiverTest, OnlyTheSenderOfTheCurrentSnapshotCanContinueOrStopIt) {
  Offer();
  EXPECT_EQ(Deliver(SnapshotData{77, 5, false, {}}, kThree), "");
  EXPECT_EQ(Deliver(SnapshotData{78, 5, false, {}}), "");
  Deliver(SnapshotStopped{77, ""}, kThree);
  Deliver(SnapshotStopped{78, ""});
  EXPECT_FALSE(HasNoFiles());
  for (int i = 0; i < 2; ++i) Deliver(SnapshotStopped{77, ""});
  EXPECT_TRUE(HasNoFiles());
  EXPECT_EQ(Data(0, 10), "");
}

TEST_F(SnapshotReceiverTest, CompleteSnapshotIsConfirmedAgainButCountedOnce) {
  using Counts = std::vector<std::uint64_t>;
  const auto counts = [this] {
    const SnapshotReceiverStatus s = receiver_->status();
    return Counts{s.receiving, s.bytes, s.bytes_total, s.received, s.failed};
  };
  Offer();
  Data(0, 10);
  EXPECT_EQ(counts(), (Counts{1, 10, 500, 0, 0}));
  AllData();
  Deliver(SnapshotStopped{77, ""});
  EXPECT_EQ(Offer(), "1 done 544");
  EXPECT_EQ(Data(544, 544), "1 done 544");
  EXPECT_EQ(counts(), (Counts{0, 0, 0, 1, 0}));
}

TEST_F(SnapshotReceiverTest, BufferOverflowTruncationAndAnotherHeaderAreRefused) {
  Offer();
  Data(0, 200);
  EXPECT_EQ(Data(200, 500), "");
  EXPECT_EQ(Data(500, 501), "1 refused 77");
  Offer();
  EXPECT_EQ(Wait(), "") << "the sync belongs to the dropped transfer";
  EXPECT_EQ(Deliver(SnapshotData{77, 0, true, Bytes(file_.substr(0, 60))}), "1 refused 77");
  Offer();
  offer_.meta.id = 78;
  Offer();
  EXPECT_EQ(Data(0, 50), "1 refused 78");
  EXPECT_EQ(receiver_->status().failed, 3u);
  EXPECT_TRUE(HasNoFiles());
}

TEST_F(SnapshotReceiverTest, DiskErrorRefusesTheSnapshotAndLeavesNoFile) {
  disk_.FailOperation(env::DiskOp::kCreate, 1, disk_error_);
  EXPECT_EQ(Offer(), "1 refused 77");
  EXPECT_FALSE(receiver_->status().receiving);
  using env::DiskOp;
  for (const DiskOp op : {DiskOp::kWrite, DiskOp::kSync, DiskOp::kRename, DiskOp::kSyncDirectory}) {
    Offer();
    disk_.FailOperation(op, op == DiskOp::kWrite || op == DiskOp::kSync ? 2 : 1, disk_error_);
    EXPECT_EQ(AllData(), "1 refused 77");
    EXPECT_TRUE(HasNoFiles());
  }
}

TEST_F(SnapshotReceiverTest, PartIsRemovedOnlyAfterItsWriteHasReturned) {
  disk_.SetLatency([](const std::string&, std::uint64_t) { return kSecond; });
  Offer();
  Data(0, 200);
  Deliver(SnapshotStopped{77, ""});
  Wait(999);
  EXPECT_FALSE(HasNoFiles());
  Wait(1);
  EXPECT_TRUE(HasNoFiles());
}

TEST_F(SnapshotReceiverTest, FailedDirectorySyncKeepsAFileThatWasReceivedBefore) {
  disk_.Install(SnapshotPath(77), file_);
  Offer();
  disk_.FailOperation(env::DiskOp::kSyncDirectory, 1, disk_error_);
  EXPECT_EQ(AllData(), "1 refused 77");
  EXPECT_EQ(disk_.Content(SnapshotPath(77)), file_);
}

TEST_F(SnapshotReceiverTest, PartIsDroppedAfterTheKeepTimeWithoutData) {
  Offer();
  Wait(1800);
  Data(0, 10);
  Wait(1999);
  EXPECT_FALSE(HasNoFiles());
  Wait(1);
  EXPECT_TRUE(HasNoFiles());
  EXPECT_EQ(loop_.pending(), 0u);
}

TEST_F(SnapshotReceiverTest, WantIsRepeatedUnlessATransferMakesProgress) {
  receiver_->Want();
  EXPECT_EQ(Wait(200), "");
  receiver_->SetLeader(kOne);
  EXPECT_EQ(Wait(), "1 wanted");
  EXPECT_NE(Wait(1000), "");
  Offer();
  EXPECT_EQ(Wait(999), "");
  EXPECT_EQ(Wait(1), "1 wanted");
  offer_.wanted = true;
  Offer();
  disk_.SetLatency([](const std::string&, std::uint64_t) { return 3 * kSecond; });
  EXPECT_EQ(AllData(), "");
  EXPECT_EQ(Wait(9000), "1 done 544, 1 received wanted");
}

TEST_F(SnapshotReceiverTest, DestroyedReceiverLeavesNoTimerAndIgnoresItsSync) {
  Offer();
  Offer();
  Data(0, 200);
  receiver_.reset();
  EXPECT_EQ(Wait(), "");
  EXPECT_EQ(loop_.pending(), 0u);
}

TEST_F(SnapshotReceiverTest, HeaderThatTheHostRejectsIsRefusedOnceItIsComplete) {
  header_check_ = Status::Internal("too new");
  Offer();
  EXPECT_EQ(Data(0, 49), "1 kept 49");
  EXPECT_EQ(Data(49, 50), "1 refused 77");
}

TEST_F(SnapshotReceiverTest, DigestIsVerifiedWhereverAWriteEnds) {
  for (const bool is_damaged : {true, false}) {
    file_.back() ^= 1;
    for (std::uint64_t cut = 500; cut < 544; ++cut) {
      Offer(kThree);
      Offer();
      Data(0, 300);
      Wait();
      Data(300, cut);
      Data(cut, 544);
      EXPECT_EQ(Wait(), is_damaged ? "1 refused 77" : "1 done 544, 1 received") << cut;
      EXPECT_EQ(HasNoFiles(), is_damaged);
    }
  }
}

TEST_F(SnapshotReceiverTest, DamageInTheFrameOfTheHeaderIsRefused) {
  file_[50] ^= 1;
  Offer();
  EXPECT_EQ(Data(0, 100), "1 refused 77");
}

}  // namespace
}  // namespace quorate::replica
