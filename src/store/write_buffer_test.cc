// Batches on their way to the engine: in order, tried again, bounded, and found until they are forgotten.
#include "store/write_buffer.h"

#include <gmock/gmock.h>

#include "base/bug.h"
#include "base/time_units.h"
#include "env/disk_testing.h"
#include "store/engine_memory/memory_engine.h"
#include "store/image_reader.h"
#include "store/state_hash.h"

namespace quorate::store {
namespace {

using testing::ElementsAre;

class WriteBufferTest : public testing::Test {
 protected:
  WriteBufferTest() {
    hooks_.write_delay_ns = [this](const EngineBatch& batch) {
      written_.push_back(batch.applied.value);
      return delay_ns_;
    };
    hooks_.write_fate = [this](const EngineBatch&) {
      return fail_ ? Status::ResourceExhausted("disk full") : Status();
    };
    Open({.batch_records = 2, .recent_bytes = 0});
  }
  void Open(WriteBufferOptions options) {
    buffer_.reset();
    engine_ = std::make_unique<MemoryEngine>(storage_, executor_, hooks_);
    buffer_ = std::make_unique<WriteBuffer>(*engine_, options);
    ASSERT_TRUE(buffer_->Load().ok());
  }
  void Add(Revision revision, std::string value = "v") {
    buffer_->AddRecord({revision, 0}, EncodePut("k", value, revision, revision, 1, 0));
    buffer_->Commit(buffer_->applied().Next());
  }
  bool Has(Revision revision) { return buffer_->FindRecord({revision, 0}) != nullptr; }
  std::vector<std::string> Rows(Image image, Table table) {
    std::vector<std::string> rows;
    ImageReader reader(std::move(image));
    EXPECT_TRUE(reader
                    .Scan(table, {}, {},
                          [&](std::string_view key, std::string_view value) {
                            rows.push_back(table == Table::kKv ? std::to_string(DecodeRecordKey(key).revision)
                                                               : std::string(key) + "=" + std::string(value));
                            return true;
                          })
                    .ok());
    return rows;
  }

  env::ManualExecutor executor_;
  MemoryStorage storage_;
  MemoryEngineHooks hooks_;
  std::unique_ptr<MemoryEngine> engine_;
  std::unique_ptr<WriteBuffer> buffer_;
  std::uint64_t delay_ns_ = kMillisecond;
  bool fail_ = false;
  std::vector<std::uint64_t> written_;
};

TEST_F(WriteBufferTest, ABatchGoesDownWhenItIsFullAndCarriesItsIndex) {
  Add(2);
  executor_.RunFor(10 * kMillisecond);
  EXPECT_TRUE(written_.empty());
  Add(3);
  Add(4);
  EXPECT_EQ(buffer_->flushed(), LogIndex(0));
  executor_.RunFor(10 * kMillisecond);
  EXPECT_THAT(written_, ElementsAre(2));
  EXPECT_EQ(buffer_->flushed(), LogIndex(2));
  EXPECT_FALSE(Has(2)) << "nothing recent is kept here";
  EXPECT_TRUE(Has(4));
  EXPECT_EQ(buffer_->oldest_revision(), 4);
}

TEST_F(WriteBufferTest, BatchesGoOneAtATimeAndInOrderAndAFailedOneAgain) {
  for (Revision revision = 2; revision < 8; ++revision) Add(revision);
  fail_ = true;
  executor_.RunFor(10 * kMillisecond);
  // The one under way was begun before the disk was full.
  EXPECT_THAT(written_, ElementsAre(2, 4));
  EXPECT_EQ(buffer_->flushed(), LogIndex(2));
  executor_.RunFor(600 * kMillisecond);
  fail_ = false;
  executor_.RunFor(1'200 * kMillisecond);
  EXPECT_EQ(buffer_->flushed(), LogIndex(6));
  EXPECT_EQ(written_.back(), 6u);
  EXPECT_EQ(buffer_->backlog_bytes(), 0u);
}

TEST_F(WriteBufferTest, FlushTellsWhenAllOfItIsDurableOrThatItFailed) {
  std::vector<bool> told;
  const auto tell = [&](const Status& status) { told.push_back(status.ok()); };
  buffer_->Flush(tell);
  EXPECT_TRUE(told.empty());
  executor_.RunDue();
  EXPECT_THAT(told, ElementsAre(true)) << "there was nothing";
  Add(2);
  buffer_->Flush(tell);
  Add(3);
  executor_.RunFor(10 * kMillisecond);
  EXPECT_THAT(told, ElementsAre(true, true));
  EXPECT_EQ(buffer_->flushed(), LogIndex(1));
  fail_ = true;
  buffer_->Flush(tell);
  executor_.RunFor(10 * kMillisecond);
  EXPECT_THAT(told, ElementsAre(true, true, false));
  fail_ = false;
  executor_.RunFor(1'000 * kMillisecond);
  EXPECT_EQ(buffer_->flushed(), LogIndex(2)) << "tried again all the same";
  buffer_->Commit(LogIndex(3));  // an entry without writes
  buffer_->Flush(tell);
  executor_.RunFor(10 * kMillisecond);
  EXPECT_EQ(buffer_->flushed(), LogIndex(3));
}

TEST_F(WriteBufferTest, WhoWaitsForTheBacklogIsCalledOnceItIsBelow) {
  for (Revision revision = 2; revision < 8; ++revision) Add(revision, std::string(1'000, 'v'));
  int ready = 0;
  buffer_->WhenBelow(3'000, [&] { ++ready; });
  executor_.RunFor(1 * kMillisecond);
  EXPECT_EQ(ready, 0);
  executor_.RunFor(10 * kMillisecond);
  EXPECT_EQ(ready, 1);
}

TEST_F(WriteBufferTest, TheRecentPastIsFoundUpToItsBound) {
  Open({.batch_records = 2, .recent_bytes = 5'000});
  for (Revision revision = 2; revision < 12; ++revision) Add(revision, std::string(1'000, 'v'));
  executor_.RunFor(100 * kMillisecond);
  EXPECT_EQ(buffer_->backlog_bytes(), 0u);
  EXPECT_LE(buffer_->bytes(), 5'000u);
  EXPECT_TRUE(Has(11));
  EXPECT_FALSE(Has(2));
  std::vector<Revision> seen;
  buffer_->ForEachRecord({buffer_->oldest_revision(), 0}, [&](const BufferedRecord& record) {
    seen.push_back(record.key.revision);
    return true;
  });
  ASSERT_FALSE(seen.empty());
  EXPECT_EQ(seen.front(), buffer_->oldest_revision());
  EXPECT_EQ(seen.back(), 11);
  EXPECT_EQ(seen.size(), static_cast<std::size_t>(12 - buffer_->oldest_revision()));
}

TEST_F(WriteBufferTest, AnImageIsOfOneMomentWhateverGoesDownLater) {
  buffer_->Insert(Table::kMeta, "a", Bytes(std::string("1")));
  Add(2);
  Add(3);
  executor_.RunFor(10 * kMillisecond);
  Add(4);
  buffer_->Replace(Table::kMeta, "a", "1", Bytes(std::string("2")));
  buffer_->Insert(Table::kMeta, "b", Bytes(std::string("1")));
  buffer_->Commit(LogIndex(4));
  const Image image = buffer_->Pin();
  buffer_->Erase(Table::kMeta, "a", "2");
  Add(5);
  Add(6);
  buffer_->Drop({{{2, 0}, false}}, {}, 1, 7);
  executor_.RunFor(100 * kMillisecond);
  EXPECT_EQ(image.applied, LogIndex(4));
  EXPECT_THAT(Rows(image, Table::kKv), ElementsAre("2", "3", "4"));
  EXPECT_THAT(Rows(image, Table::kMeta), ElementsAre("a=2", "b=1"));
  EXPECT_THAT(Rows(buffer_->Pin(), Table::kKv), ElementsAre("3", "4", "5", "6"));
  EXPECT_THAT(Rows(buffer_->Pin(), Table::kMeta), ElementsAre("b=1"));
}

TEST_F(WriteBufferTest, TheHashIsThatOfTheRowsAndOfWhatWasDroppedAndSurvives) {
  buffer_->Insert(Table::kMeta, "a", Bytes(std::string("1")));
  Add(2);
  Add(3);
  executor_.RunFor(10 * kMillisecond);
  const std::uint64_t hash = buffer_->local().hash;
  const Bytes record = EncodePut("k", "v", 2, 2, 1, 0);
  const std::uint64_t dropped = RecordHash(Table::kKv, EncodeRecordKey({2, 0}), EncodeRow(record));
  buffer_->Drop({{{2, 0}, false}}, {}, 1, dropped);
  EXPECT_EQ(buffer_->local().hash, hash);
  buffer_->Flush([](const Status&) {});
  executor_.RunFor(10 * kMillisecond);
  Open({});
  EXPECT_EQ(buffer_->local().hash, hash);
  EXPECT_EQ(buffer_->local().dropped_hash, dropped);
  EXPECT_EQ(buffer_->local().records, 1u);
}

TEST_F(WriteBufferTest, AStoppedBufferWritesNothingUntilItResumes) {
  for (Revision revision = 2; revision < 6; ++revision) Add(revision);
  bool stopped = false;
  buffer_->Stop([&] { stopped = true; });
  executor_.RunFor(10 * kMillisecond);
  EXPECT_TRUE(stopped);
  EXPECT_EQ(buffer_->flushed(), LogIndex(2)) << "the one under way ends";
  buffer_->Resume();
  executor_.RunFor(10 * kMillisecond);
  EXPECT_EQ(buffer_->flushed(), LogIndex(4));
}

#ifdef QUORATE_BUGS
class WriteBufferBug : public WriteBufferTest {
 protected:
  ~WriteBufferBug() override { SelectBug(""); }
};

TEST_F(WriteBufferBug, AppliedIndexApart) {
  SelectBug("store_applied_index_apart");
  Add(2);
  Add(3);
  executor_.RunFor(kMillisecond);
  executor_.RunDue();
  Open({});
  EXPECT_EQ(buffer_->flushed(), LogIndex(2));
  EXPECT_THAT(Rows(buffer_->Pin(), Table::kKv), ElementsAre());
}

TEST_F(WriteBufferBug, FlushReportsEarly) {
  SelectBug("store_flush_reports_early");
  Add(2);
  EXPECT_EQ(buffer_->flushed(), LogIndex(1));
  EXPECT_EQ(engine_->flushed(), LogIndex(0));
}
#endif  // QUORATE_BUGS

TEST(WriteBufferOptionsTest, SizesGrowWithMemoryUpToALimit) {
  const WriteBufferOptions options;
  EXPECT_EQ(options.ScaledFor(64 << 20).batch_bytes, options.batch_bytes);
  EXPECT_EQ(options.ScaledFor(1 << 30).recent_bytes, 4 * options.recent_bytes);
  EXPECT_EQ(options.ScaledFor(std::uint64_t{1} << 40).backlog_bytes, 4 * options.backlog_bytes);
}

TEST_F(WriteBufferTest, FlushWaitsForItsOwnBatchAndWritesNoExtraOne) {
  std::vector<std::uint64_t> flushed;
  for (Revision revision = 2; revision < 8; ++revision) {
    Add(revision);
    if (revision % 2 == 1) buffer_->Flush([&](const Status&) { flushed.push_back(buffer_->flushed().value); });
  }
  buffer_->Pin();
  executor_.RunFor(kSecond);
  EXPECT_THAT(flushed, ElementsAre(2, 4, 6));
  EXPECT_EQ(written_, flushed);
}

TEST_F(WriteBufferTest, StopOfAnIdleOrFailingBufferCompletesOnceAndCompletesNoFlush) {
  int stops = 0, flushes = 0;
  buffer_->Stop([&] { ++stops; });
  Add(2);
  buffer_->Flush([&](const Status&) { ++flushes; });
  EXPECT_EQ(stops, 0);
  executor_.RunFor(kSecond);
  EXPECT_EQ(stops, 1);
  EXPECT_TRUE(written_.empty());
  fail_ = true;
  buffer_->Resume();
  buffer_->Stop([&] { ++stops; });
  executor_.RunFor(kSecond);
  EXPECT_EQ(stops, 2);
  EXPECT_EQ(flushes, 0);
  fail_ = false;
  buffer_->Resume();
  executor_.RunFor(kSecond);
  EXPECT_EQ(flushes, 1);
  EXPECT_EQ(buffer_->flushed(), LogIndex(1));
}

TEST_F(WriteBufferTest, ResumeNotifiesTheWaitersOfTheBatchThatCompletedDuringTheStop) {
  std::string calls;
  Add(2);
  buffer_->Flush([&](const Status& status) { calls += status.ok() ? "flushed " : "failed "; });
  buffer_->WhenBelow(1, [&] { calls += "below"; });
  buffer_->Stop([] {});
  executor_.RunFor(kSecond);
  buffer_->Resume();
  EXPECT_EQ(calls, "");
  executor_.RunFor(kSecond);
  EXPECT_EQ(calls, "flushed below");
}

TEST_F(WriteBufferTest, StopAndResumeDuringAWriteRepeatNoBatch) {
  for (Revision revision = 2; revision < 8; ++revision) Add(revision);
  buffer_->Stop([] {});
  executor_.RunFor(kSecond);
  buffer_->Resume();
  buffer_->Stop([] {});
  buffer_->Resume();
  executor_.RunFor(kSecond);
  EXPECT_THAT(written_, ElementsAre(2, 4, 6));
}

TEST_F(WriteBufferTest, DestructionCancelsCallbacksAndRetries) {
  fail_ = true;
  for (const std::uint64_t elapsed : {std::uint64_t{0}, 2 * kMillisecond}) {
    Open({.batch_records = 1});
    Add(2);
    executor_.RunFor(elapsed);
    buffer_->Stop([] { ADD_FAILURE(); });
    buffer_.reset();
    executor_.RunFor(kSecond);
  }
  EXPECT_THAT(written_, ElementsAre(1, 1));
}

TEST_F(WriteBufferTest, SmallRowsAndRemovalsFillABatchToo) {
  const auto batches = [this] {
    executor_.RunFor(kSecond);
    return written_.size();
  };
  Open({.batch_bytes = 260, .batch_records = 2, .backlog_bytes = 64});
  buffer_->Insert(Table::kMeta, "k", Bytes::Copy("vv"));  // A row counts as 128 bytes more than its size.
  buffer_->Commit(LogIndex(1));
  EXPECT_EQ(batches(), 0u);
  buffer_->Erase(Table::kMeta, "k", "vv");
  buffer_->Commit(LogIndex(2));
  EXPECT_EQ(batches(), 1u);
  EXPECT_EQ(buffer_->local().hash, 0u);
  for (const Revision revision : {2, 3}) buffer_->Drop({{{revision, 0}, false}}, {}, 0, 0);
  EXPECT_EQ(batches(), 2u);
  for (const Revision revision : {4, 5}) buffer_->Drop({}, {{{revision, 0}, {revision, 9}}}, 0, 0);
  EXPECT_EQ(batches(), 3u);
  EXPECT_EQ(buffer_->bytes(), 0u) << "batches without records are not kept";
}

TEST_F(WriteBufferTest, LastWriteOfEachTableAndKeyWins) {
  std::vector<std::string> expected;
  for (int i = 100; i < 200; ++i) {
    buffer_->Insert(Table::kMeta, std::to_string(i), Bytes::Copy("old"));
    buffer_->Insert(Table::kTime, std::to_string(i), Bytes::Copy("new"));
    expected.push_back(std::to_string(i) + "=new");
  }
  for (int i = 100; i < 200; ++i) buffer_->Replace(Table::kMeta, std::to_string(i), "old", Bytes::Copy("new"));
  for (const Table table : {Table::kMeta, Table::kTime}) {
    EXPECT_EQ(Rows(buffer_->Pin(), table), expected);
    executor_.RunFor(kSecond);
  }
}

TEST_F(WriteBufferTest, RewritingOneRowTakesOnePlaceInTheBatch) {
  buffer_->Insert(Table::kTime, "k", Bytes::Copy("v"));
  for (int i = 0; i < 9; ++i) buffer_->Replace(Table::kTime, "k", "v", Bytes::Copy("v"));
  EXPECT_EQ(buffer_->Pin().above.at(0)->small.size(), 2u);  // The other row is LocalState.
}

TEST_F(WriteBufferTest, ImageScanMergesPendingBatchesAndHonorsItsBoundsAndItsVisitor) {
  for (const char* key : {"b", "d"}) buffer_->Insert(Table::kMeta, key, Bytes::Copy("1"));
  buffer_->Pin();
  executor_.RunFor(kSecond);
  for (const char* key : {"a", "c", "e"}) buffer_->Insert(Table::kMeta, key, Bytes::Copy("2"));
  buffer_->Pin();
  buffer_->Replace(Table::kMeta, "c", "2", Bytes::Copy("3"));
  ImageReader reader(buffer_->Pin());
  const auto scan = [&](std::string_view begin, std::string_view end, std::string_view stop_at) {
    std::string rows;
    const Status status = reader.Scan(Table::kMeta, begin, end, [&](std::string_view key, std::string_view value) {
      rows.append(key).append(value);
      return key != stop_at;
    });
    return rows + status.message();
  };
  EXPECT_EQ(scan("", "", ""), "a2b1c3d1e2");
  EXPECT_EQ(scan("c", "e", ""), "c3d1");
  EXPECT_EQ(scan("", "", "a"), "a2");
  EXPECT_EQ(scan("", "", "b"), "a2b1");
}

TEST_F(WriteBufferTest, PendingRecordsAreFoundInAnyBatch) {
  for (const Revision revision : {2, 4, 6, 8}) Add(revision);
  for (Revision revision = 1; revision <= 9; ++revision) EXPECT_EQ(Has(revision), revision % 2 == 0) << revision;
  Revision last = 0;
  buffer_->ForEachRecord({3, 0}, [&](const BufferedRecord& record) { return (last = record.key.revision) < 6; });
  EXPECT_EQ(last, 6);
}

TEST_F(WriteBufferTest, OnlyValuesOverTheInlineLimitGoToTheValueTable) {
  Add(2, std::string(kInlineValueMax + 1, 'v'));
  Add(3, std::string(kInlineValueMax, 'v'));
  EXPECT_EQ(Rows(buffer_->Pin(), Table::kValue).size(), 1u);
}

TEST_F(WriteBufferTest, LocalStateUsesFormatTwoOnlyForOtherModelsAndRefusesUnknownBytes) {
  LocalState state;
  const std::string zeros(18, '\0');
  EXPECT_EQ(state.Encode(), "\1" + zeros);
  state.compacted[Model::kConsul] = 7;
  const std::string two = "\2" + zeros;
  EXPECT_EQ(state.Encode(), two + "\3\7");
  EXPECT_EQ(LocalState::Decode(state.Encode()).value().compacted[Model::kConsul], 7);
  const std::string rows[] = {"\3" + zeros, "\1" + zeros + "\3\7", two + "\4\7", two + zeros, two + "\3", "\2x"};
  for (const std::string& row : rows) {
    storage_.Apply({LogIndex(), {{Table::kLocal, std::string(LocalState::kKey), Bytes(row)}}, {}});
    EXPECT_EQ(buffer_->Load().code(), StatusCode::kDataLoss);
  }
}

}  // namespace
}  // namespace quorate::store
