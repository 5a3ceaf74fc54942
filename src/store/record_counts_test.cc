// Scans that lose rows without an error, as those of RocksDB 7.8 can, are detected by RecordCounts and its users.
#include "store/record_counts.h"

#include <gtest/gtest.h>

#include <map>
#include <random>

#include "store/timeline_testing.h"

namespace quorate::store {
namespace {

TEST(RecordCountsTest, RangeCountsMatchReferenceMap) {
  std::mt19937 random(7);
  RecordCounts counts;
  std::map<Revision, std::uint64_t> model;
  Revision newest = 1, oldest = 1;
  for (int step = 0; step < 3'000; ++step) {
    newest += random() % 8 == 0 ? 1 + random() % 5 : 1;
    for (auto records = random() % 6 == 0 ? 3 : 1; records > 0; --records) {
      counts.Add(newest);
      ++model[newest];
    }
    if (random() % 50 == 0) {
      oldest += random() % (newest - oldest + 1);
      counts.ForgetBefore(oldest);
      model.erase(model.begin(), model.lower_bound(oldest));
      if (model[oldest] > 0) {
        counts.RemoveFromOldest();
        --model[oldest];
      }
    }
    const Revision from = std::max<Revision>(newest - random() % 80, 0), to = from + random() % 80;
    std::uint64_t expected = 0;
    for (auto at = model.lower_bound(from); at != model.upper_bound(to); ++at) expected += at->second;
    ASSERT_EQ(counts.Between(from, to), expected) << from << " to " << to << " in step " << step;
  }
}

// A keyspace of 40 revisions on the disk, of which the engine has silently lost one.
class LostRecordTest : public testing::TestWithParam<Revision> {
 protected:
  LostRecordTest()
      : h_({.recent_bytes = 0},
           {.cache_bytes = 0, .rows = {.compaction_chunk = 8, .compaction_run = 2}, .progress = {}}) {
    for (int i = 0; i < 40; ++i) h_.Put(i % 10 == 0 ? "live" + std::to_string(i) : "overwritten", "value");
    h_.Flush();
    EngineBatch loss{h_.buffer().applied(), {{Table::kKv, EncodeRecordKey({GetParam(), 0}), std::nullopt}}, {}};
    h_.engine().Write([loss] { return loss; }, [](const Status&) {});
    h_.executor().RunDue();
  }
  Harness h_;
};

TEST_P(LostRecordTest, HistoryFailsInsteadOfSkippingEvents) {
  Status status;
  h_.timeline().LoadHistory(Model::kEtcd, 2, 41, 100, 1 << 20,
                            [&status](const Result<HistoryChunk>& chunk) { status = chunk.status(); });
  h_.executor().RunDue();
  EXPECT_EQ(status.code(), StatusCode::kDataLoss);
}

TEST_P(LostRecordTest, CompactionRemovesNothingFromTheLostRevisionOn) {
  h_.Compact(41);
  EXPECT_GT(h_->stats().compaction_backlog, 0U);
  const std::vector<std::string> left = h_.Records();
  const auto later = [](const std::string& record) { return std::stoll(record) > GetParam(); };
  EXPECT_EQ(std::ranges::count_if(left, later), 41 - GetParam());
}

TEST_P(LostRecordTest, HashOfTheKeysFails) {
  Status status;
  h_->StartHash(10, [&status](const auto& hashed) { status = hashed.status(); });
  h_.executor().RunDue();
  EXPECT_EQ(status.code(), StatusCode::kDataLoss);
}

INSTANTIATE_TEST_SUITE_P(FirstMiddleAndLast, LostRecordTest, testing::Values(2, 12, 25, 41));

}  // namespace
}  // namespace quorate::store
