#include "consensus/log.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

namespace quorate::consensus {
namespace {

// The log holds the entries 3 to 8, of two bytes each. An entry's generation is its index, rounded down to even.
class ConsensusLogTest : public testing::Test {
 protected:
  static std::vector<Entry> Entries(std::uint64_t first, std::uint64_t last) {
    std::vector<Entry> entries;
    for (; first <= last; ++first)
      entries.push_back({LogIndex(first), {first / 2 * 2, {}}, EntryKind::kCommand, {}, Bytes("ab")});
    return entries;
  }
  std::string From(std::uint64_t first, std::uint64_t bytes_max = 100) const {
    log_.CheckInvariants();
    std::string indices;
    for (const Entry& entry : log_.From(LogIndex(first), bytes_max)) indices += std::to_string(entry.index.value);
    return indices;
  }
  Log log_{LogIndex(2), Generation(2), Entries(3, 8)};
};

TEST_F(ConsensusLogTest, LastNotAboveSkipsNewerGenerationsAndStopsAtTheSnapshot) {
  const std::uint64_t cases[][3] = {{9, 9, 8}, {6, 6, 6}, {8, 5, 5}, {4, 4, 4}, {8, 2, 3}, {8, 1, 2}, {1, 1, 1}};
  for (const auto& [index, generation, expected] : cases) {
    EXPECT_EQ(log_.LastNotAbove(LogIndex(index), Generation(generation)).value, expected) << index << "/" << generation;
  }
}

TEST_F(ConsensusLogTest, FromKeepsTheByteLimitButReturnsAtLeastOneEntry) {
  EXPECT_EQ(From(3, 1), "3");
  EXPECT_EQ(From(3, 5), "34");
  EXPECT_EQ(From(3, 6), "345");
}

TEST_F(ConsensusLogTest, RemovedEntriesLeaveTheRunsAndTheByteCount) {
  log_.TruncateAfter(LogIndex(7));
  log_.ReleaseUpto(LogIndex(4));
  EXPECT_EQ(log_.Runs(), (std::vector<consensus::Run>{{Generation(4), LogIndex(5)}, {Generation(6), LogIndex(7)}}));
  EXPECT_EQ(log_.cached_bytes(), 6u);
  log_.Reset(LogIndex(20), Generation(9));
  EXPECT_EQ(log_.cached_bytes(), 0u);
}

TEST_F(ConsensusLogTest, TrimCountsAndDropsOnlyEntriesUpToTheLimit) {
  const std::uint64_t cases[][2] = {{8, 3}, {7, 4}, {4, 5}, {0, 7}};
  for (const auto& [cache_bytes, first_cached] : cases) {
    log_.Trim(LogIndex(6), cache_bytes);
    EXPECT_EQ(log_.first_cached().value, first_cached);
  }
}

TEST_F(ConsensusLogTest, ColdEntriesAreLoadedOneRangeAtATime) {
  log_.Trim(LogIndex(6), 0);
  EXPECT_EQ(log_.StartLoad(LogIndex(3), 4).value().last, LogIndex(6));
  EXPECT_FALSE(log_.StartLoad(LogIndex(5), 4));
  log_.FinishLoad(Entries(3, 4));
  EXPECT_EQ(From(3), "34");
  EXPECT_TRUE(log_.StartLoad(LogIndex(5), 4));
  EXPECT_EQ(From(3), "");
}

TEST_F(ConsensusLogTest, LoadedEntriesThatASnapshotCoversAreDropped) {
  log_.Trim(LogIndex(6), 0);
  log_.StartLoad(LogIndex(3), 100);
  log_.ReleaseUpto(LogIndex(3));
  log_.FinishLoad(Entries(3, 6));
  EXPECT_EQ(From(3), "");
  log_.ReleaseUpto(LogIndex(4));
  EXPECT_EQ(From(4), "");
  EXPECT_EQ(From(5), "5678");
  log_.Reset(LogIndex(20), Generation(9));
  EXPECT_FALSE(log_.has_loaded());
}

}  // namespace
}  // namespace quorate::consensus
