// Tests dead lists and their sweeping through a timeline. Most tests compare with one that deletes all rows at once.
#include "store/sweeper.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "store/dead_lists.h"
#include "store/timeline_testing.h"

namespace quorate::store {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

constexpr Revision kStripe = 16;

// Counts the rows that the engine holds, including the dead ones.
std::size_t StoredRows(Harness& h, Table table) {
  h.Flush();
  std::size_t rows = 0;
  const auto count = [&rows](std::string_view, std::string_view) {
    ++rows;
    return true;
  };
  EXPECT_TRUE(h.engine().Pin()->Scan(table, {}, {}, count).ok());
  return rows;
}

std::vector<std::string> VisibleKeys(Harness& h, Table table) {
  std::vector<std::string> keys;
  const auto collect = [&keys](std::string_view key, std::string_view) {
    keys.emplace_back(key);
    return true;
  };
  EXPECT_TRUE(ImageReader(h.buffer().Pin()).Scan(table, {}, {}, collect).ok());
  return keys;
}

class SweeperTest : public testing::Test {
 protected:
  // Fills the first stripe, revisions 2 to 15, with the keys "a" to "n", and the next one with "A" to "P".
  SweeperTest() {
    h_.AllowDeadRows();
    for (const char key : std::string("abcdefghijklmnABCDEFGHIJKLMNOP")) h_.Put({&key, 1}, large_);
  }

  void OverwriteAndCompact(std::string_view keys) {
    for (const char& key : keys) h_.Put({&key, 1}, large_);
    h_.Compact(h_->revision());
  }
  Sweeper& sweeper() { return h_.timeline().sweeper(); }

  const std::string large_ = std::string(kInlineValueMax + 1, 'x');
  Harness h_{{.stripe_revisions = kStripe}, {.rows = {.sweep_part_bytes = 1}, .progress = {}}};
};

TEST_F(SweeperTest, RowsStayUntilHalfOfTheirPartIsDead) {
  OverwriteAndCompact("abcdef");
  EXPECT_EQ(h_.Records().size(), 30U);
  EXPECT_EQ(StoredRows(h_, Table::kKv), 36U);
  EXPECT_EQ(sweeper().dead_bytes(), h_->size_bytes() / 30 * 6);

  OverwriteAndCompact("gA");
  EXPECT_EQ(StoredRows(h_, Table::kKv), 31U) << "only the second stripe keeps its dead row";
  EXPECT_EQ(StoredRows(h_, Table::kValue), 31U);
  EXPECT_EQ(StoredRows(h_, Table::kDead), 1U);
}

TEST_F(SweeperTest, StartCountsTheDeathsBeforeIt) {
  OverwriteAndCompact("abcdef");
  const std::uint64_t dead_bytes = sweeper().dead_bytes();
  h_.Reopen();
  EXPECT_EQ(sweeper().dead_bytes(), dead_bytes);

  OverwriteAndCompact("g");
  EXPECT_EQ(StoredRows(h_, Table::kKv), 30U);
}

TEST_F(SweeperTest, DeletedKeyStaysDeletedIfItsTombstoneIsSweptBeforeItsValue) {
  h_.Delete("a");
  for (int i = 0; i < 20; ++i) h_.Put("hot", "v");
  h_.Compact(h_->revision());
  ASSERT_EQ(StoredRows(h_, Table::kKv), 31U) << "the first value of a, 29 other keys, and the last value of hot";

  h_.Reopen();
  EXPECT_FALSE(h_->Exists("a"));
  EXPECT_THAT(h_->VersionsOf("a", 10), IsEmpty());
}

TEST_F(SweeperTest, DefragmentDeletesEveryDeadRowDurably) {
  OverwriteAndCompact("aA");
  sweeper().Defragment();
  EXPECT_TRUE(sweeper().is_defragmenting());
  h_.executor().RunFor(kSecond);
  EXPECT_FALSE(sweeper().is_defragmenting());

  h_.Crash();
  EXPECT_EQ(sweeper().dead_bytes(), 0U);
  EXPECT_EQ(StoredRows(h_, Table::kKv), 30U);
  EXPECT_EQ(StoredRows(h_, Table::kDead), 0U);
}

TEST_F(SweeperTest, LostListFailsTheNextStart) {
  OverwriteAndCompact("a");
  h_.Flush();
  const TableWrite loss{Table::kDead, EncodeRecordKey({2, 0}), std::nullopt};
  h_.engine().Write([&] { return EngineBatch{h_.engine().flushed(), {loss}, {}}; }, [](const Status&) {});
  h_.executor().RunDue();

  WriteBuffer buffer(h_.engine());
  ASSERT_TRUE(buffer.Load().ok());
  EXPECT_EQ(Timeline::Open(buffer).status().code(), StatusCode::kDataLoss);
}

TEST(DeadRowsTest, SmallStripesAreSweptOnlyTogether) {
  Harness h({.stripe_revisions = 2});
  h.AllowDeadRows();
  for (const char* key : {"a", "b", "c", "d", "e", "f", "a", "b"}) h.Put(key, "v");
  h.Compact(h->revision());
  EXPECT_EQ(StoredRows(h, Table::kKv), 8U);

  for (const char* key : {"c", "d", "e", "f"}) h.Put(key, "v");
  h.Compact(h->revision());
  EXPECT_EQ(StoredRows(h, Table::kKv), 6U);
}

TEST(DeadRowsTest, NoneAreLeftUnlessTheyAreAllowed) {
  Harness h;
  for (const char* key : {"a", "b", "c", "a"}) h.Put(key, "v");
  h.Compact(h->revision());
  EXPECT_EQ(StoredRows(h, Table::kKv), 3U);
  EXPECT_EQ(StoredRows(h, Table::kDead), 0U);
}

// Makes the same random change in both timelines.
void ChangeBoth(std::mt19937& random, Harness& lazy, Harness& eager) {
  const Revision compacted = eager->compact_revision();
  if (random() % 12 == 0 && eager->revision() > compacted) {
    const Revision at = compacted + 1 + static_cast<Revision>(random()) % (eager->revision() - compacted);
    for (Harness* h : {&lazy, &eager}) h->Compact(at);
    return;
  }

  for (Harness* h : {&lazy, &eager}) h->timeline().Begin();
  for (auto writes = 1 + random() % 3; writes > 0; --writes) {
    const std::string key = std::to_string(random() % (random() % 2 == 0 ? 4 : 40));
    const bool deletes = random() % 4 == 0;
    const std::string value(random() % (2 * kInlineValueMax), 'v');
    for (Harness* h : {&lazy, &eager}) {
      if (deletes) {
        (*h)->Delete(key);
      } else {
        (*h)->Put(key, Value(value), 0);
      }
    }
  }
  for (Harness* h : {&lazy, &eager}) h->Commit();
}

TEST(DeadRowsTest, ReadersAndStartsSeeTheSameAsIfTheRowsWereDeleted) {
  for (unsigned seed = 1; seed <= 40; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    MemoryEngineHooks failing;
    failing.read_fate = [&random] { return random() % 8 == 0 ? Status::Internal("disk error") : Status(); };
    const RowLimits rows{.compaction_chunk = 8,
                         .compaction_step = 2,
                         .compaction_run = 4,
                         .sweep_batch = 5,
                         .sweep_part_bytes = random() % 5'000};
    Harness lazy({.batch_records = 10, .stripe_revisions = kStripe}, {.rows = rows, .progress = {}}, failing);
    lazy.AllowDeadRows();
    lazy.set_settle(false);
    Harness eager;

    for (int round = 0; round < 8; ++round) {
      for (int change = 0; change < 50; ++change) {
        ChangeBoth(random, lazy, eager);
        for (auto tasks = random() % 4; tasks > 0; --tasks) lazy.executor().RunFirst();
      }
      // The crash leaves whatever the background work had made durable by now.
      bool is_flushed = false;
      lazy.buffer().Flush([&is_flushed](const Status&) { is_flushed = true; });
      while (!is_flushed) lazy.executor().RunFirst();
      if (round % 2 == 0) {
        lazy.Crash();
      } else {
        lazy.executor().RunFor(60 * kSecond);
      }

      ASSERT_EQ(lazy.Records(), eager.Records());
      ASSERT_EQ(VisibleKeys(lazy, Table::kValue), VisibleKeys(eager, Table::kValue));
      ASSERT_EQ(lazy.buffer().local().Encode(), eager.buffer().local().Encode());
      ASSERT_EQ(lazy->Hash(lazy->revision()), eager->Hash(eager->revision()));
      ASSERT_EQ(lazy.All(0), eager.All(0));
      ASSERT_EQ(lazy->size_bytes(), eager->size_bytes());
      ASSERT_LE(lazy.timeline().sweeper().dead_bytes(), lazy->size_bytes());
    }

    lazy.timeline().sweeper().SweepAll();
    lazy.executor().RunFor(60 * kSecond);
    for (const Table table : {Table::kDead, Table::kKv, Table::kValue})
      EXPECT_EQ(StoredRows(lazy, table), StoredRows(eager, table));
  }
}

TEST(DeadRowsTest, ScanHidesTheDeadRowsOfEveryRegionOfTheFormat) {
  Harness h;
  h.AllowDeadRows();
  for (const Revision region : {0, 1, 5}) {
    h.timeline().AllocateRevisionAtLeast(region * kRegionRevisions + kRegionRevisions - 4);
    for (const char* key : {"a", "b", "c", "d", "e", "f"}) h.Put(std::to_string(region) + key, "old");
  }
  for (const char* key : {"0c", "0d", "1a", "5f"}) h.Put(key, "new");
  h.Compact(h->revision());

  const std::vector<std::string> records = h.Records();
  EXPECT_EQ(records.size(), 18U);
  EXPECT_EQ(StoredRows(h, Table::kKv), 22U);
  h.Reopen();
  EXPECT_EQ(h.Records(), records);
}

TEST(DeadListTest, ListHasTheDocumentedBytes) {
  const std::vector<TableWrite> rows = EncodeDeadLists({{{300, 1}, true, 200}, {{7, 0}, false, 30}}, kRegionRevisions);
  ASSERT_EQ(rows.size(), 1U);
  EXPECT_EQ(rows[0].key, EncodeRecordKey({7, 0}));
  EXPECT_EQ(rows[0].value->view(), std::string("\x01\xe6\x01\x00\x00\xa5\x02\x03", 8));
}

TEST(DeadListTest, DamagedOrNewerListIsRefused) {
  const std::string key = EncodeRecordKey({7, 0});
  const std::string whole("\x01\x1e\x00\x00", 4);
  ASSERT_TRUE(DecodeDeadList(key, whole).has_value());

  const std::pair<std::string, std::string> cases[] = {{key, ""},
                                                       {key, whole.substr(0, 2)},
                                                       {key, whole.substr(0, 3)},
                                                       {key, "\x02" + whole.substr(1)},
                                                       {key.substr(1), whole},
                                                       {EncodeRecordKey({7, 1}), whole}};
  for (const auto& [row_key, value] : cases) EXPECT_FALSE(DecodeDeadList(row_key, value).has_value());
}

// Each turn applies far more records than an idle step examines.
TEST(CompactionPaceTest, RemovalKeepsPaceWithBatchedWrites) {
  Harness h({}, {.rows = {.compaction_step = 16}, .progress = {}});
  h.AllowDeadRows();
  h.set_settle(false);
  std::uint64_t due = 0;
  for (int turn = 1; turn <= 200; ++turn) {
    h.timeline().Begin();
    for (int key = 0; key < 200; ++key) h->Put(std::to_string(key), Value("v"), 0);
    h.Commit();
    if (turn % 20 == 10) {
      h.Compact(h->revision());
      due = static_cast<std::uint64_t>(turn - 1) * 200;
    }
    h.executor().RunFor(2 * kMillisecond);
  }
  EXPECT_GE(h->stats().records_compacted, due * 9 / 10);
}

TEST(KeyOrderTest, StartOrdersKeysWithLongCommonPrefixesAndZeros) {
  std::mt19937 random(1);
  Harness h;
  h.set_settle(false);
  for (int i = 0; i < 3'000; ++i) {
    std::string key(std::array{1U, 7U, 8U, 250U, 300U}.at(random() % 5), 'p');
    for (auto more = random() % 12; more > 0; --more) key += std::array{'\0', 'p', '\xff'}.at(random() % 3);
    h.Put(key, "v");
  }
  const std::vector<std::string> before = h.All(0);

  h.Reopen();
  EXPECT_EQ(h.All(0), before);
  EXPECT_THAT(h.Keys("p", std::string("p\0", 2)), ElementsAre("p"));
}

}  // namespace
}  // namespace quorate::store
