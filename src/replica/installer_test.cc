// Tests when Installer loads a snapshot, and when entries may be applied again.
#include "replica/installer.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <vector>

#include "replica/group_testing.h"
#include "replica/snapshot_testing.h"

namespace quorate::replica {
namespace {

class InstallerTest : public ::testing::Test {
 protected:
  using Indexes = std::vector<std::uint64_t>;

  consensus::SnapshotMeta AddFile(std::uint64_t last) {
    return files_.files[last].meta = {last, LogIndex(last), {}, {}};
  }
  const Indexes& Installed() {
    loop_.RunFor(0);
    return installed_;
  }

  VirtualLoop loop_;
  TracingSnapshotHost host_;
  FakeMachine machine_;
  FakeSnapshotFiles files_;
  FakeSnapshotNetwork network_;
  FakeSnapshots snapshots_{host_, machine_, files_, network_, loop_, ReplicaId(1)};
  ApplyQueue queue_{machine_, loop_, LogIndex(), [] {}};
  Indexes installed_;
  Status failure_;
  Installer installer_{machine_,
                       queue_,
                       {[this](const auto&) { installed_.push_back(machine_.applied().value); },
                        [this](const Status& status) { failure_ = status; }}};
};

TEST_F(InstallerTest, SnapshotsAreLoadedOneAtATimeOnceTheirBatchesAreDurable) {
  installer_.Begin(&snapshots_, LogIndex());
  installer_.Arrived(AddFile(5));
  EXPECT_FALSE(installer_.installing() || installer_.has_source());
  installer_.Submitted(PersistSeq(2), AddFile(5));
  installer_.Persisted(PersistSeq(1));
  EXPECT_TRUE(installer_.installing());
  EXPECT_EQ(snapshots_.loads, 0);
  installer_.Persisted(PersistSeq(2));
  installer_.Submitted(PersistSeq(3), AddFile(7));
  EXPECT_EQ(Installed(), Indexes{5});
  EXPECT_TRUE(installer_.installing());
  installer_.Persisted(PersistSeq(3));
  installer_.Submitted(PersistSeq(4), AddFile(9));
  installer_.Persisted(PersistSeq(4));
  EXPECT_EQ(snapshots_.loads, 2);
  EXPECT_EQ(Installed(), (Indexes{5, 7, 9}));
  EXPECT_EQ(installer_.installed(), 3u);
  EXPECT_FALSE(installer_.installing());
}

TEST_F(InstallerTest, MachineBehindTheLogLoadsALocalFileWithoutARequest) {
  AddFile(5);
  installer_.Begin(&snapshots_, LogIndex(5));
  EXPECT_TRUE(installer_.has_source());
  installer_.Arrived(AddFile(6));
  EXPECT_EQ(Installed(), Indexes{5});
  EXPECT_FALSE(snapshots_.wanted || installer_.installing() || installer_.has_source());
}

TEST_F(InstallerTest, RequestedSnapshotMustReachTheLogAndBeDecided) {
  installer_.Begin(&snapshots_, LogIndex(5));
  EXPECT_TRUE(snapshots_.wanted);
  installer_.Arrived(AddFile(4));
  installer_.Arrived(AddFile(6));
  EXPECT_EQ(Installed(), Indexes{});
  consensus::Entry entry;
  entry.index = LogIndex(6);
  queue_.Push({entry});
  installer_.Decided();
  EXPECT_EQ(queue_.entries(), 0u);
  EXPECT_EQ(Installed(), Indexes{6});
}

TEST_F(InstallerTest, EntriesAreNotKeptWhileALaterSnapshotWaitsForThem) {
  auto decide_next = [this] {
    consensus::Entry entry;
    entry.index = queue_.decided().Next();
    queue_.Push({entry});
    installer_.Decided();
  };
  installer_.Begin(&snapshots_, LogIndex(5));
  decide_next();
  EXPECT_EQ(queue_.entries(), 1u);

  installer_.Arrived(AddFile(8));
  decide_next();
  EXPECT_EQ(queue_.entries(), 0u);

  // Entry 7 is gone, so a snapshot that ends before it would leave a gap.
  installer_.Arrived(AddFile(6));
  EXPECT_EQ(Installed(), Indexes{});
  decide_next();
  EXPECT_EQ(Installed(), Indexes{8});
}

TEST_F(InstallerTest, BadFileIsRequestedAgainButOtherErrorsStopTheNode) {
  installer_.Begin(&snapshots_, LogIndex(5));
  for (const Status& error : {Status::DataLoss("damaged"), Status::NotFound("gone"), Status::Internal("engine")}) {
    snapshots_.wanted = false;
    snapshots_.load_failure = error;
    installer_.Arrived({1, LogIndex(5), {}, {}});
    EXPECT_EQ(Installed(), Indexes{});
    EXPECT_EQ(snapshots_.wanted, error.code() != StatusCode::kInternal);
    EXPECT_FALSE(installer_.has_source());
    EXPECT_EQ(failure_.ok(), snapshots_.wanted);
    EXPECT_TRUE(installer_.installing());
  }
}

TEST_F(InstallerTest, DamagedFileIsReplacedByALaterLocalOne) {
  AddFile(5);
  AddFile(6);
  files_.files[5].damaged = true;
  queue_.Block(LogIndex(6));
  installer_.Begin(&snapshots_, LogIndex(5));
  EXPECT_EQ(Installed(), Indexes{6});
  EXPECT_FALSE(snapshots_.wanted);
}

}  // namespace
}  // namespace quorate::replica
