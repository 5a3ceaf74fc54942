#include "journal/journal.h"

#include <gtest/gtest.h>

#include <fstream>
#include <random>

#include "base/time_units.h"
#include "env/disk_testing.h"
#include "env/fake_environment.h"
#include "env/memory_disk.h"

namespace quorate::journal {
namespace {

constexpr GroupId kGroup{7};

class JournalTest : public ::testing::Test {
 protected:
  JournalTest() { Start(); }

  void Start() {
    journal_.emplace(options_, disk_, clock_);
    replica_ = journal_->Observe(kGroup, "shop");
    replica_->OnStateLoaded(LogIndex(index_), index_ + 1);
  }

  void Wait(std::uint64_t ns) {
    clock_.now_ns += ns;
    clock_.wall_ns += static_cast<std::int64_t>(ns);
    journal_->Flush();
  }

  // Each entry makes one revision.
  void Apply(int entries, bool recorded = true) {
    for (int i = 0; i < entries; ++i) {
      ++index_;
      coord::ChangeList changes;
      changes.Enable({});
      if (recorded) changes.Add({coord::kKeyKind, "delete", "k", "", index_ + 1});
      replica_->OnApplied(LogIndex(index_), clock_.wall_ns, index_ + 1, changes);
    }
  }

  // Returns one character for each entry: 'r' if it has a record, '?' if it lies in a gap, and '.' otherwise.
  std::string Coverage() {
    std::string text;
    for (Query query{kGroup};;) {
      const Page page = MergePages({journal_->Read(query)}, query.after);
      for (const Period& period : page.periods)
        text.resize(period.last.value, period.level == Period::Level::kGap ? '?' : '.');
      for (const Record& record : page.records) text.at(record.index.value - 1) = 'r';
      ++pages_;
      if (!page.more) return text;
      query.after = page.last;
    }
  }

  std::string NewestFile() { return "journal/" + disk_.List("journal")->back(); }

  Options options_{.scope = {}, .bytes_max = 16 << 20, .retention_ns = 24 * kHour};
  env::ManualExecutor executor_;
  env::MemoryDisk disk_{executor_, 1};
  env::ManualClock clock_{kSecond, 1'800'000'000 * kSecond};
  std::optional<Journal> journal_;
  std::shared_ptr<coord::ChangeObserver> replica_;
  std::int64_t index_ = 0;
  int pages_ = 0;
};

TEST_F(JournalTest, EachKindOfLossIsAMarkedGap) {
  const std::vector<std::function<void()>> losses{[this] { replica_->OnStateLoaded(LogIndex(++index_), 1); },
                                                  [this] {
                                                    ++index_;
                                                    Start();
                                                  },
                                                  [this] {
                                                    disk_.SetCapacity(disk_.used() + 9);
                                                    Apply(1);
                                                    Wait(0);
                                                    disk_.SetCapacity(0);
                                                  }};
  std::string expected;
  for (const auto& lose_one_entry : losses) {
    lose_one_entry();
    Apply(1);
    expected += "?r";
    EXPECT_EQ(Coverage(), expected);
    const Line gap{Line::Type::kGap, NsToMs(clock_.wall_ns), "shop",
                   kGroup,           LogIndex(index_ - 2),   LogIndex(index_ - 1)};
    EXPECT_NE(disk_.Content(NewestFile()).find(FormatLine(gap)), std::string::npos) << expected;
  }
}

TEST_F(JournalTest, PowerLossBringsBackNoBytesOfAFailedWrite) {
  for (int round = 0; round < 20; ++round) {
    Apply(1);
    Wait(0);
    ASSERT_TRUE(disk_.SyncDirectory("").ok() && disk_.SyncDirectory("journal").ok());
    const std::size_t good_bytes = disk_.Content(NewestFile()).size();
    disk_.SetCapacity(disk_.used() + 2'000);
    Apply(20);
    Wait(0);
    disk_.SetCapacity(0);
    disk_.Crash(env::Survival::kTornSectors);
    EXPECT_LE(disk_.Content(NewestFile()).size(), good_bytes);
    Start();
  }
}

TEST_F(JournalTest, FailingWritesAndSyncsLeaveNoEmptyFiles) {
  Apply(1);
  Wait(0);
  std::string file = NewestFile();
  for (char number = '1'; number <= '5'; ++number) {
    file[file.find('-') - 1] = number;
    disk_.FailWrites(file, 1, Status::Internal("I/O error"));
    disk_.FailSyncs(file, 1, Status::Internal("I/O error"));
    Apply(1);
    Wait(0);
  }
  EXPECT_EQ(disk_.List("journal")->size(), 1u);
  Apply(1);
  Wait(0);
  EXPECT_EQ(Coverage(), "r?????r");
}

TEST_F(JournalTest, FullQueueDropsAndCountsLines) {
  options_.queue_bytes_max = 1'000;
  Start();
  Apply(20);
  const std::size_t dropped = journal_->stats().dropped_lines;
  EXPECT_GT(dropped, 0u);
  EXPECT_EQ(Coverage(), std::string(20 - dropped, 'r') + std::string(dropped, '?'));
}

TEST_F(JournalTest, ReplayWritesNoRepeatAndFillsWhatTheCrashLost) {
  Apply(2);
  Wait(0);
  Apply(1);
  index_ = 0;
  Start();
  Apply(3);
  EXPECT_EQ(Coverage(), "rrr");
  const std::string text = disk_.Content(NewestFile());
  EXPECT_EQ(text.find("delete"), text.rfind("delete"));
}

TEST_F(JournalTest, FilesOfAnotherIdAreNotRead) {
  Apply(2);
  Wait(0);
  options_.id = 5;
  Start();
  EXPECT_EQ(Coverage(), "??");
}

TEST_F(JournalTest, SizeAndAgeRemoveTheOldestRecordsAndLongHistoriesComeInPages) {
  options_.bytes_max = 1 << 20;
  Start();
  Apply(8'000);
  const std::string coverage = Coverage();
  EXPECT_EQ(coverage.find('r'), coverage.find_last_not_of('r') + 1);
  EXPECT_TRUE(coverage.starts_with('?') && coverage.size() == 8'000 && coverage.find('.') == std::string::npos);
  EXPECT_GT(pages_, 1);
  EXPECT_LE(journal_->stats().bytes, options_.bytes_max);
  EXPECT_GT(journal_->stats().bytes, options_.bytes_max * 3 / 4);
  Wait(25 * kHour);
  EXPECT_TRUE(disk_.List("journal")->empty());
  Apply(1);
  EXPECT_EQ(Coverage(), std::string(8'000, '?') + "r");
  EXPECT_EQ(journal_->Read({kGroup}).periods.at(0).from_ms, NsToMs(clock_.wall_ns));
}

TEST_F(JournalTest, DamagedByteNeverHidesARecordWithoutAGap) {
  Apply(3);
  Wait(0);
  const std::string path = NewestFile(), whole = disk_.Content(path);
  for (std::size_t at = 0; at < whole.size(); ++at) {
    for (const std::string& text : {whole.substr(0, at), std::string(whole).replace(at, 1, 1, '\0')}) {
      disk_.Install(path, text);
      EXPECT_EQ(Coverage().find('.'), std::string::npos) << text;
    }
  }
}

TEST_F(JournalTest, EveryWholeSecondHasItsExactRevisionAndOtherTimesHaveBounds) {
  std::mt19937 random(1);  // NOLINT(cert-msc32-c,cert-msc51-cpp): the test must repeat.
  std::map<std::int64_t, Revision> revision_at;
  for (int step = 0; step < 200; ++step) {
    Wait(250 * kMillisecond);
    revision_at[NsToMs(clock_.wall_ns)] = index_ + 1;
    if (random() % 3 == 0) Apply(2, /*recorded=*/random() % 4 == 0);
    if (random() % 30 != 0) continue;
    journal_->Flush(/*is_final=*/true);
    Start();
  }
  for (const auto& [time_ms, revision] : revision_at) {
    const Page page = journal_->Read({.group = kGroup, .revision_at_ms = time_ms});
    EXPECT_TRUE(page.revision_min <= revision && revision <= page.revision_max) << time_ms;
    EXPECT_TRUE(time_ms % 1000 != 0 || page.revision_min == std::min(page.revision_max, index_ + 1)) << time_ms;
  }
}

TEST(History, CommitAfterARestartGetsTheCallerOfItsPrepare) {
  const Query query{.group = kGroup, .caller = "ann"};
  PageBuilder page(query);
  page.Add({.type = Line::Type::kChange,
            .index = LogIndex(1),
            .changes = {{.kind = "transaction", .operation = "prepare", .key = "t", .origin = {"ann", ""}}}},
           {});
  page.Add({.type = Line::Type::kChange, .index = LogIndex(2), .changes = {{"key", "delete", "k", "transaction t"}}},
           {});
  EXPECT_EQ(std::move(page).Finish(false).records.size(), 2u);
}

TEST(History, MergeTakesTheMostCompleteRecordingOfEachEntry) {
  using enum Period::Level;
  const auto page = [](std::uint64_t previous, std::uint64_t last, Period::Level level) {
    return Page{{}, {{LogIndex(previous), LogIndex(last), 1, 1, level}}, LogIndex(last)};
  };
  std::map<std::uint64_t, Period::Level> ends;
  for (const Period& period : MergePages({page(2, 9, kDeletions), page(4, 6, kAll), page(10, 12, kAll)}, {}).periods)
    ends[period.last.value] = period.level;
  EXPECT_EQ(ends, (decltype(ends){{2, kGap}, {4, kDeletions}, {6, kAll}, {9, kDeletions}, {10, kGap}, {12, kAll}}));
}

TEST(Line, GoldenFileIsReadAndWrittenUnchanged) {
  std::ifstream file(GOLDEN_JOURNAL);
  Line line;
  for (std::string text; std::getline(file, text);) {
    line = ParseLine(text).value();
    line.space = "default";
    EXPECT_EQ(FormatLine(line, line.changes), text + "\n");
  }
  EXPECT_EQ(line.changes.at(0).key, "/app/\xff\n");
  EXPECT_EQ(line.time_ms, 1'798'812'131'007);
}

}  // namespace
}  // namespace quorate::journal
