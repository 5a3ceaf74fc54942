// Tests beginning and ending many groups in one log.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/time_units.h"
#include "wal/archive.h"
#include "wal/format.h"
#include "wal/log_testing.h"

namespace quorate::wal {
namespace {

constexpr GroupId kSpace(0xfedc'ba98'7654'3210);

class GroupsTest : public testing::Test {
 protected:
  void Restart() {
    log_.reset();
    log_ = MustOpen(disk_, executor_);
  }
  void Put(GroupId group, std::uint64_t index, std::function<void()> done = nullptr) {
    log_->Submit(group, MakeBatch(index, {consensus::PutEntry{MakeEntry(index, std::string(1000, 'e'))}}, "vote"),
                 std::move(done));
  }
  void ReleaseUpTo(GroupId group, std::uint64_t last, std::uint64_t keep_from) {
    consensus::SnapshotMeta meta;
    meta.last = LogIndex(last);
    log_->Release(group, meta, LogIndex(keep_from));
    executor_.RunFor(kSecond);
  }
  // Fills about `segments` segments with entries of group 1, and releases them all.
  void FillSegments(int segments) {
    for (int i = 0; i < 13 * segments; ++i) {
      Put(GroupId(1), ++filler_index_);
      ReleaseUpTo(GroupId(1), filler_index_, filler_index_ + 1);
    }
  }

  ManualExecutor executor_;
  env::MemoryDisk disk_{executor_, 1};
  std::unique_ptr<Log> log_ = MustOpen(disk_, executor_);
  std::uint64_t filler_index_ = 0;
};

TEST(GroupRecords, BeginAndEndRecordsMatchGoldenBytes) {
  Writer begins, gone;
  AppendBegins({GroupId(300), Bytes(std::string("spec"))}, &begins);
  AppendGone(GroupId(300), &gone);
  EXPECT_EQ(begins.str().substr(0, 8), std::string("Qr\1\5\7\0\0\0", 8));
  EXPECT_EQ(begins.str().substr(kRecordHeaderBytes), "\254\2\4spec");
  EXPECT_EQ(gone.str().substr(0, 8), std::string("Qr\1\6\2\0\0\0", 8));
  EXPECT_EQ(gone.str().substr(kRecordHeaderBytes), "\254\2");
}

TEST_F(GroupsTest, GroupsBegunTogetherShareSyncsAndSurviveSegmentRemoval) {
  std::map<GroupId, Bytes> created;
  for (std::uint64_t i = 0; i < 1000; ++i) {
    const GroupId group(kSpace.value + i);
    const Bytes spec(std::to_string(i));
    log_->Begin(group, spec, [&created, group, spec] { created[group] = spec; });
  }
  EXPECT_GT(log_->queued_bytes(), 0u);
  executor_.RunDue();
  EXPECT_EQ(log_->queued_bytes(), 0u);
  EXPECT_EQ(created.size(), 1000u);
  EXPECT_LT(log_->stats().syncs, 20u);
  FillSegments(60);
  ASSERT_FALSE(disk_.Exists("wal/" + SegmentName(2)));
  Restart();
  EXPECT_TRUE(log_->groups() == created);
}

TEST_F(GroupsTest, EndedGroupGetsNoCallbacksAndBeginsAgainEmpty) {
  log_->Begin(kSpace, Bytes(std::string("first")), nullptr);
  for (std::uint64_t index = 1; index <= 3; ++index) Put(kSpace, index, [] { ADD_FAILURE(); });
  log_->Load(kSpace, {LogIndex(1), LogIndex(3), 1 << 20}, [](const auto&) { ADD_FAILURE(); });
  int done = 0;
  log_->End(kSpace, [&] { ++done; });
  log_->Begin(kSpace, Bytes(std::string("second")), [&] { ++done; });
  Put(kSpace, 1, [&] { ++done; });
  executor_.RunDue();
  EXPECT_EQ(done, 3);
  Restart();
  EXPECT_EQ(log_->groups().at(kSpace).view(), "second");
  EXPECT_EQ(log_->TakeRecovered(kSpace).log.size(), 1u);
  EXPECT_EQ((*ArchiveReader::Open(disk_))->ranges().at(kSpace).last, LogIndex(1));
}

TEST_F(GroupsTest, EndedGroupRetainsNoSegments) {
  log_->Begin(kSpace, {}, nullptr);
  for (std::uint64_t index = 1; index <= 40; ++index) Put(kSpace, index);
  FillSegments(3);
  ASSERT_TRUE(disk_.Exists("wal/" + SegmentName(1)));
  log_->End(kSpace, nullptr);
  ReleaseUpTo(kSpace, 5, 6);  // This release arrives after the group has ended.
  EXPECT_FALSE(disk_.Exists("wal/" + SegmentName(1)));
  Restart();
  EXPECT_TRUE(log_->groups().empty());
  EXPECT_FALSE(log_->TakeRecovered(kSpace).hard_state);
}

TEST_F(GroupsTest, IdleGroupIsLaggardUntilItReleasesAllEntries) {
  log_->Begin(kSpace, {}, nullptr);
  Put(kSpace, 1);
  executor_.RunDue();
  EXPECT_THAT(log_->Laggards(), testing::IsEmpty());
  FillSegments(3);
  EXPECT_THAT(log_->Laggards(), testing::ElementsAre(kSpace));
  ReleaseUpTo(kSpace, 1, 1);
  EXPECT_THAT(log_->Laggards(), testing::ElementsAre(kSpace));
  ReleaseUpTo(kSpace, 1, 2);
  EXPECT_THAT(log_->Laggards(), testing::IsEmpty());
  EXPECT_FALSE(disk_.Exists("wal/" + SegmentName(1)));
}

}  // namespace
}  // namespace quorate::wal
