// Tests which entries Rewriter copies forward, and when.
#include "wal/rewriter.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "wal/log_testing.h"

namespace quorate::wal {
namespace {

class RewriterTest : public testing::Test {
 protected:
  static constexpr std::uint64_t kSegmentBytes = 2 << 20;

  // Entries 2 and 3 take a quarter of segment 1. Entry 1 was overwritten in segment 2.
  RewriterTest() {
    Writer record;
    AppendRewritten({GroupId(1), Incarnation(1), {MakeEntry(2, "b"), MakeEntry(3, "c")}}, &record);
    disk_.Install(SegmentName(1), record.str());
    index_.Put(LogIndex(1), {2, 0}, kSegmentBytes * 3 / 4);
    for (const std::uint64_t entry : {2, 3}) index_.Put(LogIndex(entry), {1, 0}, kSegmentBytes / 8);
    pins_.Update(GroupId(1), 1);
  }
  void Consider(SegmentNumber current) {
    rewriter_->Consider(groups_, pins_, current, SegmentName, [this] {
      copied_ += '+';
      for (const Rewriter::Copy& copy : rewriter_->Take()) copied_ += copy.entry.payload.view();
    });
  }
  // Returns '+' and the payloads for each time that copies were ready.
  std::string Copied(SegmentNumber current) {
    Consider(current);
    executor_.RunDue();
    return std::exchange(copied_, {});
  }

  ManualExecutor executor_;
  env::MemoryDisk disk_{executor_, 1};
  std::map<GroupId, GroupLog> groups_;
  EntryIndex& index_ = groups_[GroupId(1)].index;
  SegmentPins pins_;
  std::optional<Rewriter> rewriter_{std::in_place, disk_, kSegmentBytes};
  std::string copied_;
};

TEST_F(RewriterTest, CopiesOneStretchAtATimeFromASegmentThatIsFourBehind) {
  EXPECT_EQ(Copied(4), "");
  Consider(5);
  EXPECT_EQ(Copied(5), "+b");
  pins_.Update(GroupId(1), 0);
  EXPECT_EQ(Copied(5), "");
}

TEST_F(RewriterTest, CopiesNothingIfThatCostsMoreThanAQuarterOfWhatItFrees) {
  index_.Put(LogIndex(4), {2, 0}, 1);
  EXPECT_EQ(Copied(5), "");
  EXPECT_EQ(Copied(6), "+b");
  index_.Put(LogIndex(5), {1, 0}, 1);
  EXPECT_EQ(Copied(6), "");
}

TEST_F(RewriterTest, CopiesNothingFromADamagedRecord) {
  disk_.FlipBit(SegmentName(1), kRecordHeaderBytes, 0);
  EXPECT_EQ(Copied(5), "");
}

TEST_F(RewriterTest, DestructionCancelsTheCallback) {
  Consider(5);
  rewriter_.reset();
  executor_.RunDue();
  EXPECT_EQ(copied_, "");
}

}  // namespace
}  // namespace quorate::wal
