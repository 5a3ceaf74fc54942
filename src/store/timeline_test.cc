// Tests Timeline's loads, history, recovery and background compaction, with small batches and a failing engine.
#include "store/timeline.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "store/key_index.h"
#include "store/state_verifier.h"
#include "store/timeline_testing.h"

namespace quorate::store {
namespace {

class TimelineTest : public testing::Test {
 protected:
  using Strings = std::vector<std::string>;
  static constexpr std::uint64_t kRecordBytes = 9;  // Of a put with a one-byte key and a one-byte value.

  MemoryEngineHooks Hooks() {
    MemoryEngineHooks hooks;
    hooks.read_fate = [this] { return --failing_call_ == 0 ? Status::Internal("disk error") : Status(); };
    hooks.write_fate = [this, fate = hooks.read_fate](const EngineBatch& batch) {
      erased_ranges_ += batch.erased.size();
      return fate();
    };
    return hooks;
  }
  // Puts each character of `keys` in one transaction.
  void Write(std::string_view keys, const std::string& value = "v", Model model = Model::kEtcd) {
    h_.timeline().Begin();
    for (const char& key : keys) h_.keyspace(model).Put({&key, 1}, Value(value), 0, model == Model::kEtcd ? "" : "own");
    h_.Commit();
  }
  // Changes a row in the engine without the timeline's knowledge.
  void Overwrite(const TableWrite& row) {
    h_.engine().Write([&] { return EngineBatch{h_.engine().flushed(), {row}, {}}; }, [](const Status&) {});
    h_.executor().RunDue();
  }
  std::shared_ptr<ReadSet> Read(std::string_view key, std::string_view end = "", Revision at = 0) {
    auto reads = std::make_shared<ReadSet>();
    h_->Range(key, end, {.revision = at}, reads.get());
    return reads;
  }
  StatusCode Load(const std::shared_ptr<ReadSet>& reads) {
    std::vector<StatusCode> codes;
    h_.timeline().Load(reads, [&](const Status& status) { codes.push_back(status.code()); });
    h_.executor().RunDue();
    EXPECT_EQ(codes.size(), 1u);
    return codes.at(0);
  }
  // These two return the keys of the events, followed by the last revision covered.
  std::string History(Revision from, Revision to, std::size_t max_events) {
    std::string keys;
    const Revision covered = h_.timeline().History(Model::kEtcd, from, to, max_events,
                                                   [&](const Event& event) { keys += event.kv.key.view(); });
    return keys + std::to_string(covered);
  }
  std::string LoadHistory(Revision from, Revision to, std::size_t max_events, std::size_t max_bytes = 1'000) {
    std::string text;
    h_.timeline().LoadHistory(Model::kEtcd, from, to, max_events, max_bytes, [&](const Result<HistoryChunk>& chunk) {
      text = chunk.status().message();
      if (!chunk.ok()) return;
      for (const Event& event : chunk->events) text += event.kv.key.view();
      text += std::to_string(chunk->covered);
    });
    h_.executor().RunDue();
    return text;
  }
  // Checks all rows, except those of `skipped`, against the state hash.
  StatusCode Verify(Table skipped = Table::kLocal) {
    ImageReader reader(h_.buffer().Pin());
    StateVerifier verifier;
    EXPECT_TRUE(verifier.Add(Table::kLocal, LocalState::kKey, reader.image().local.Encode()).ok());
    for (const Table table : kReplicatedTables) {
      const auto add = [&](std::string_view key, std::string_view value) {
        EXPECT_TRUE(table == skipped || verifier.Add(table, key, value).ok());
        return true;
      };
      EXPECT_TRUE(reader.Scan(table, {}, {}, add).ok());
    }
    return verifier.CheckAll(reader.image().local.hash).code();
  }

  const std::string large_ = std::string(kInlineValueMax + 1, 'x');
  int failing_call_ = 0;  // If n > 0, the n-th read or write of the engine from now fails.
  std::size_t erased_ranges_ = 0;
  Harness h_{
      {.recent_bytes = 0},
      {.rows = {.compaction_chunk = 4, .compaction_step = 3, .compaction_run = 2, .hash_chunk = 2, .segment_keys = 4},
       .progress = {}},
      Hooks()};
};

TEST_F(TimelineTest, LargeLoadIsSplitAndFailsIfAnyPartFails) {
  Write("abcdefghijklmnopqrstuvwxy");
  h_.Reopen();
  h_.timeline().set_cache_bytes(0);
  for (const int part : {1, 2, 3}) {
    failing_call_ = part;
    EXPECT_EQ(Load(Read("a", "z")), StatusCode::kInternal) << part;
  }
  const std::shared_ptr<ReadSet> reads = Read("a", "z");
  reads->missing.insert(reads->missing.end(), {{2, 3}, {1, 0}});  // A duplicate, and a record that does not exist.
  EXPECT_EQ(Load(reads), StatusCode::kOk);
  EXPECT_EQ(reads->loaded_bytes, 25 * kRecordBytes);
  EXPECT_EQ(h_->Range("a", "z", {}, reads.get()).kvs.size(), 25u);
  EXPECT_EQ(h_->stats().cold_loads, 4u);
}

TEST_F(TimelineTest, LoadCachesOnlyNewestRecordsAndFillsAtMostAnEighthOfTheCache) {
  Write("a", "old");
  Write("abc");
  h_.Reopen();
  h_.timeline().set_cache_bytes(kRecordBytes * 2 * 8);
  Load(Read("a", "", 2));
  EXPECT_EQ(h_->stats().cache_bytes, 0u);
  Load(Read("a", "z"));
  EXPECT_EQ(Read("a", "z")->missing, (std::vector<RecordKey>{{3, 2}}));
  for (const bool retain : {false, true}) {
    ReadSet reads;
    reads.retain_cache_hits = retain;
    h_->Get("a", 0, &reads);
    EXPECT_EQ(reads.loaded.contains({3, 0}), retain);
  }
}

TEST_F(TimelineTest, CacheFollowsOverwritesAndDeletions) {
  Write("a");
  const std::uint64_t one = h_->stats().cache_bytes;
  Write("a", "vvv");
  EXPECT_EQ(h_->stats().cache_bytes, one + 2);
  h_.timeline().Begin();
  h_->Delete("a");
  EXPECT_EQ(MustDecodePut(h_.Commit().at(0).replaced).value.view(), "vvv");
  EXPECT_EQ(h_->stats().cache_bytes, 0u);
  h_.timeline().set_cache_bytes(one);
  Write("b");
  Write("c", "vv");  // Too large for the cache, so it must evict nothing.
  h_.Flush();
  EXPECT_EQ(Read("a", "z")->missing, (std::vector<RecordKey>{{6, 0}}));
  EXPECT_EQ(h_->stats().puts, 4u);
  EXPECT_EQ(h_->stats().deletes, 1u);
}

TEST_F(TimelineTest, RetireFailsLoadsInFlight) {
  Write("a");
  h_.Reopen();
  h_.executor().Post([this] { h_.timeline().Retire(); });
  EXPECT_EQ(Load(Read("a")), StatusCode::kUnavailable);
  h_.Reopen();
  h_.executor().Post([this] { h_.timeline().Retire(); });
  EXPECT_EQ(LoadHistory(2, 2, 9), "the keyspace was replaced by a snapshot meanwhile");
}

TEST_F(TimelineTest, HistoryStopsBetweenRevisionsAndCountsRecordsOfOtherModels) {
  EXPECT_TRUE(h_.timeline().HistoryInMemory(1));
  Write("ab");
  Write("x", "v", Model::kLock);
  Write("cc");
  Write("d", large_);
  h_.Reopen();
  Write("e");
  const std::tuple<Revision, Revision, std::size_t, const char*> cases[] = {
      {2, 6, 1, "ab2"}, {2, 6, 2, "ab2"}, {2, 6, 3, "ab3"}, {2, 6, 4, "abcc4"}, {3, 4, 9, "cc4"}, {4, 5, 9, "ccd5"}};
  for (const auto& [from, to, max_events, expected] : cases) {
    EXPECT_EQ(History(from, to, max_events), expected);
    EXPECT_EQ(LoadHistory(from, to, max_events), expected);
  }
  EXPECT_EQ(h_->stats().cold_loads, 6u);
  EXPECT_EQ(History(2, 6, 9), "abccde6");
  EXPECT_EQ(History(6, 3, 9), "5");
  EXPECT_EQ(LoadHistory(2, 6, 9), "abccd5");
  EXPECT_EQ(LoadHistory(2, 6, 9, 2 * kRecordBytes), "ab2");
  EXPECT_EQ(LoadHistory(2, 6, 9, 2 * kRecordBytes + 1), "abcc4");
  failing_call_ = 1;
  EXPECT_EQ(LoadHistory(2, 6, 9), "disk error");
  Overwrite({Table::kValue, EncodeRecordKey({5, 0}), std::nullopt});
  EXPECT_TRUE(LoadHistory(2, 6, 9).starts_with("the value at revision 5 is damaged"));
}

TEST_F(TimelineTest, HistoryAndHashDoNotDependOnTheProgressOfCompaction) {
  Write("abz");
  h_.Delete("z");
  Write("aba");
  Write("bb");
  h_.Flush();
  h_.set_settle(false);
  failing_call_ = 1;  // Delays the removal.
  h_.Compact(4);
  const std::uint32_t hash = h_->Hash(5);
  for (const std::uint64_t backlog : {4, 0}) {
    EXPECT_EQ(History(4, 5, 9), "babb5");
    EXPECT_EQ(LoadHistory(4, 5, 9), "babb5");
    EXPECT_EQ(h_->Hash(5), hash);
    EXPECT_EQ(h_->stats().compaction_backlog, backlog);
    h_.executor().RunFor(kSecond);
    h_.Flush();
  }
}

TEST_F(TimelineTest, CompactionDuringHashRestartsItOrEndsIt) {
  for (int i = 0; i < 3; ++i) Write("ab");
  h_.Flush();
  std::optional<Keyspace::HashResult> kept, compacted(std::in_place);
  h_->StartHash(3, [&](const auto& result) { kept = *result; });
  h_->StartHash(2, [&](const auto& result) { compacted = *result; });
  h_.executor().RunFirst();
  h_.Compact(3);
  EXPECT_FALSE(compacted.has_value());
  ASSERT_TRUE(kept.has_value());
  EXPECT_EQ(kept->compact_revision, 3);
  EXPECT_EQ(kept->hash, h_->Hash(3));
  EXPECT_NE(kept->hash, h_->Hash(4));
  Write("x", "v", Model::kLock);
  EXPECT_EQ(h_->Hash(5), h_->Hash(4));
}

TEST_F(TimelineTest, CompactionRetriesAnyFailedStepAndKeepsTheStateHash) {
  for (int call = 1; call <= 5; ++call) {
    Write("aab", large_);
    Write("x", "v", Model::kLock);
    Write("bab", large_);
    h_.timeline().AllocateRevision();
    failing_call_ = call;
    h_.Compact(h_->revision());
    failing_call_ = 0;
    EXPECT_EQ(h_.Records().size(), 2u + call);
    EXPECT_EQ(h_->size_bytes(), h_->size_in_use_bytes());
    EXPECT_EQ(Verify(), StatusCode::kOk);
    h_.Flush();
    EXPECT_EQ(Verify(), StatusCode::kOk);
  }
  for (const Table table : {Table::kMeta, Table::kKv, Table::kValue}) EXPECT_EQ(Verify(table), StatusCode::kDataLoss);
}

TEST_F(TimelineTest, OnlyConsecutiveObsoleteRecordsAreErasedAsARange) {
  Write("a");
  Write("x", "v", Model::kLock);
  Write("aa");
  h_.Compact(4);
  h_.Flush();
  EXPECT_EQ(erased_ranges_, 0u);
  Write("aa");
  h_.Compact(5);
  h_.Flush();
  EXPECT_EQ(erased_ranges_, 2u);  // One in kKv and one in kValue.
  EXPECT_EQ(h_.Records(), (Strings{"3.0 x=v", "5.1 a=v"}));
}

TEST_F(TimelineTest, RetireStopsCompactionAtAnyStepAndRestartFinishesIt) {
  h_.set_settle(false);
  for (int steps = 0; steps < 9; ++steps) {
    Write("aaaa");
    h_.timeline().AllocateRevision();
    h_.Compact(h_->revision());
    for (int i = 0; i < steps; ++i) h_.executor().RunFirst();
    h_.timeline().Retire();
    const std::string before = h_.buffer().local().Encode();
    const std::uint64_t size = h_->size_bytes();
    h_.executor().RunFor(kSecond);
    EXPECT_EQ(h_.buffer().local().Encode(), before) << steps;
    EXPECT_EQ(h_->size_bytes(), size) << steps;
    h_.Reopen();
    EXPECT_EQ(h_.Records().size(), 1u) << steps;
    h_.Flush();
  }
}

TEST_F(TimelineTest, CompactionRequestedDuringAnotherRunsAfterItAndFreesIndexMemory) {
  Write("ab");
  const std::uint64_t index_bytes = h_->stats().index_bytes;
  Write("aaa");
  EXPECT_EQ(h_->stats().index_bytes, index_bytes + 3 * sizeof(Point));  // 16 bytes for each older record.
  h_.Delete("b");
  Write("a");
  h_.set_settle(false);
  h_.Compact(3);
  h_.executor().RunDue();
  h_.Compact(5);
  h_.executor().RunFor(kSecond);
  EXPECT_EQ(h_.Records(), Strings{"5.0 a=v"});
  EXPECT_EQ(Verify(), StatusCode::kOk);
  EXPECT_LT(h_->stats().index_bytes, index_bytes);
  Write("b");
  EXPECT_EQ(h_->stats().index_bytes, index_bytes);
}

TEST_F(TimelineTest, OpenReportsProgressAndTheHashOfItsRecords) {
  Write("abcdefghijklmnopq");
  h_.Flush();
  std::vector<std::uint64_t> reports;
  TimelineOptions options;
  options.progress = [&](std::uint64_t records, std::uint64_t of) { reports.insert(reports.end(), {records, of}); };
  EXPECT_EQ(Timeline::Open(h_.buffer(), options).value()->loaded_hash(), h_.buffer().local().hash);
  EXPECT_EQ(reports, (std::vector<std::uint64_t>{17, 17}));
}

TEST_F(TimelineTest, OpenNamesTheFirstDamagedRow) {
  Write(std::string(40, 'k'));
  h_.Flush();
  const std::pair<TableWrite, const char*> cases[] = {
      {{Table::kKv, EncodeRecordKey({2, 1}), EncodeTombstone("k", 3)}, "the record at revision 2.1"},
      {{Table::kKv, EncodeRecordKey({0, 1}), EncodeTombstone("k", 0)}, "the record at revision 0.1"},
      {{Table::kMeta, "taken_revision", Value("x")}, "the row taken_revision"},
      {{Table::kMeta, "compact_revision", Value("123456789")}, "the row compact_revision"}};
  for (const auto& [row, expected] : cases) {
    Overwrite(row);
    const Status status = Timeline::Open(h_.buffer()).status();
    EXPECT_EQ(status.code(), StatusCode::kDataLoss);
    EXPECT_TRUE(status.message().starts_with(expected)) << status.message();
  }
}

TEST_F(TimelineTest, AllocatedRevisionsIncreaseAndSurviveRestart) {
  EXPECT_EQ(h_.timeline().AllocateRevisionAtLeast(10), 10);
  EXPECT_EQ(h_.timeline().AllocateRevisionAtLeast(5), 11);
  h_.Reopen();
  EXPECT_EQ(h_.timeline().AllocateRevision(), 12);
  EXPECT_EQ(Verify(), StatusCode::kOk);
}

TEST_F(TimelineTest, ChangedSinceAssumesAChangeWhereCompactionMayHaveRemovedADeletion) {
  for (const char* keys : {"ace", "x", "d", "x"}) Write(keys);
  h_.Delete("e");
  h_.Compact(3);
  const auto changed_since_1_to_7 = [this](std::string_view key, std::string_view end) {
    std::string answers;
    for (Revision since = 1; since <= 7; ++since) answers += h_->ChangedSince(key, end, since) ? 'y' : '-';
    return answers;
  };
  EXPECT_EQ(changed_since_1_to_7("a", ""), "y-----y");
  EXPECT_EQ(changed_since_1_to_7("b", ""), "yy----y");
  EXPECT_EQ(changed_since_1_to_7("a", "d"), "yy----y");
  EXPECT_EQ(changed_since_1_to_7("a", "e"), "yyy---y");
  EXPECT_EQ(changed_since_1_to_7("a", "z"), "yyyyy-y");
}

TEST_F(TimelineTest, SizesAndBudgetsCountOnlyTheLiveRecordsOfTheRange) {
  Write("abc");
  h_.Delete("a");
  Write("de");
  EXPECT_EQ(h_->SizeOf("a", "z"), 4 * kRecordBytes);
  EXPECT_EQ(h_->SizeOf("a", "z", 3), 2 * kRecordBytes);
  EXPECT_EQ(h_->SizeOf("a", "z", 0, 3), 3 * kRecordBytes);
  EXPECT_EQ(h_->FindChunkEnd("b", "z", 9, 2 * kRecordBytes), "d");
  for (const bool keys_only : {false, true}) {
    for (const std::uint64_t lacking : {0, 1}) {
      ReadBudget budget{4 * (80 + (keys_only ? 1 : kRecordBytes)) - lacking};
      EXPECT_EQ(h_->Range("a", "z", {.keys_only = keys_only, .budget = &budget}).kvs.size(), lacking == 0 ? 4 : 0);
      EXPECT_EQ(budget.TryConsume(0), lacking == 0);
    }
  }
}

TEST_F(TimelineTest, KeysOnlyReadNeedsNoDiskForRecordsThatTheOpenTransactionReplaced) {
  Write("ab", "v", Model::kLock);
  h_.Reopen();
  Keyspace& locks = h_.keyspace(Model::kLock);
  const RangeOptions options{.revision = 2, .keys_only = true};
  const std::vector<KeyValue> expected = locks.Range("a", "z", options).kvs;
  h_.timeline().Begin();
  locks.Put("b", Value("new"), 7);
  locks.Delete("a");
  ReadSet reads;
  EXPECT_EQ(locks.Range("a", "z", options, &reads).kvs, expected);
  EXPECT_TRUE(locks.Get("b", 3).has_value());
  h_.Commit();
  locks.Range("a", "z", options, &reads);
  EXPECT_EQ(reads.missing.size(), 2u);
  EXPECT_EQ(locks.Range("a", "z", options).kvs, expected);
}

TEST_F(TimelineTest, CountChunksGrowOnceCountsAreCachedOrSegmentsAreMerged) {
  Write("abcdefghijk");  // Segments begin at c, e, g and i.
  EXPECT_EQ(h_->FindCountChunkEnd("a", "z", 2, 2), "g");
  EXPECT_EQ(h_->FindCountChunkEnd("a", "g", 2, 2), "");
  for (const char* key : {"c", "e", "g", "h"}) h_.Delete(key);
  EXPECT_EQ(h_->FindCountChunkEnd("a", "z", 2, 2), "e");
  const std::string_view no_end("\0", 1);
  for (Revision at = 2; at <= 6; ++at) {
    EXPECT_EQ(h_->Range("b", no_end, {.revision = at, .count_only = true}).count, 12 - at);
  }
  EXPECT_EQ(h_->FindCountChunkEnd("a", no_end, 2, 3), "i");
  h_.Compact(h_.Put("a", "v"));
  EXPECT_EQ(h_->FindCountChunkEnd("a", "z", 0, 1), "i");
  EXPECT_EQ(h_->Range("", "k", {.count_only = true}).count, 6);
}

TEST(StateVerifierTest, UndecodableRowsAndAWrongRecordCountAreDataLoss) {
  const Bytes record = EncodeTombstone("k", 2);
  EXPECT_EQ(StateVerifier().Add(Table::kLocal, LocalState::kKey, "x").code(), StatusCode::kDataLoss);
  EXPECT_EQ(StateVerifier().Add(static_cast<Table>(200), "k", "v").code(), StatusCode::kDataLoss);
  EXPECT_EQ(StateVerifier().Add(Table::kKv, "short", record.view()).code(), StatusCode::kDataLoss);
  EXPECT_EQ(StateVerifier().Add(Table::kKv, EncodeRecordKey({2, 0}), "x").code(), StatusCode::kDataLoss);
  StateVerifier verifier;
  ASSERT_TRUE(verifier.Add(Table::kLocal, LocalState::kKey, LocalState{.records = 1}.Encode()).ok());
  EXPECT_EQ(verifier.CheckHash(0).code(), StatusCode::kDataLoss);
}

TEST_F(TimelineTest, ChangedLargeValueFailsVerification) {
  Write("a", large_);
  h_.Flush();
  Overwrite({Table::kValue, EncodeRecordKey({2, 0}), Value(std::string(large_.size(), 'y'))});
  EXPECT_EQ(Verify(), StatusCode::kDataLoss);
}

TEST_F(TimelineTest, RecreatedKeyIsCountedOnce) {
  Write("abc");
  h_.Delete("a");
  Write("defg");
  EXPECT_EQ(h_->Range("", "z", {.count_only = true}).count, 6);
  Write("a");
  EXPECT_EQ(h_->Range("", "z", {.count_only = true}).count, 7);
  EXPECT_EQ(h_->Range("a", "b", {.count_only = true}).count, 1);
  EXPECT_EQ(h_->stats().live_keys, 7u);
  EXPECT_FALSE(h_->Get("d", 3) || h_->Get("z"));
}

TEST_F(TimelineTest, CacheEvictsUnreadRecordsFirstAndCanEvictAll) {
  Write("abc");
  h_.Flush();
  Read("a", "c");
  h_.timeline().set_cache_bytes(h_->stats().cache_bytes - 1);
  EXPECT_EQ(Read("a", "z")->missing, (std::vector<RecordKey>{{2, 2}}));
  h_.timeline().set_cache_bytes(0);
  h_.Delete("a");
  EXPECT_EQ(h_->stats().cache_bytes, 0u);
}

TEST_F(TimelineTest, CompactionEndsWithAChunkOfOnlyItsOwnRevision) {
  Write("abcd");
  Write("ee");
  const std::uint64_t reads = h_.engine().stats().reads;
  h_.Compact(3);
  EXPECT_EQ(h_.engine().stats().reads, reads + 2);
  EXPECT_EQ(h_.Records().size(), 5u);
}

TEST_F(TimelineTest, HashCoversLiveRecordsBelowTheCompactRevision) {
  Write("a");
  const std::uint32_t hash = h_->Hash(2);
  h_.Compact(h_.timeline().AllocateRevision());
  EXPECT_EQ(h_->Hash(3), hash);
}

TEST_F(TimelineTest, PrefetchAcceptsManyKeysAndChangesNothing) {
  Write("a");
  std::vector<std::string_view> keys(70, "a");
  keys.back() = "unknown";
  h_->PrefetchForPuts(keys);
  EXPECT_EQ(h_->stats().keys, 1u);
}

}  // namespace
}  // namespace quorate::store
