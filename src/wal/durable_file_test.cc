// Tests that a log notices a lost end, and that the evidence for this raises no false alarm.
#include "wal/durable_file.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <optional>

#include "base/reason.h"
#include "base/time_units.h"
#include "wal/archive.h"
#include "wal/format.h"
#include "wal/log_testing.h"

namespace quorate::wal {
namespace {

constexpr char kDurableFilePath[] = "wal/durable";

// LogWithEnd is a log on its own disk. It knows the place of each write, so that a test can overwrite the end.
class LogWithEnd {
 public:
  struct Place {
    std::string path;
    std::uint64_t offset = 0;
  };

  explicit LogWithEnd(std::uint64_t seed = 1) : disk(executor, seed) {
    disk.SetJournal(true);
    log = MustOpen(disk, executor);
  }

  // Makes one write for each entry. About 14 of them fill a segment.
  void Append(int count) {
    for (int i = 0; i < count; ++i) {
      ++entries_;
      const consensus::PutEntry put{MakeEntry(entries_, std::string(1'000, 'v'))};
      log->Submit(GroupId(1), MakeBatch(entries_, {put}), [] {});
      executor.RunDue();
    }
  }

  void Crash(env::Survival survival) {
    log.reset();
    disk.Crash(survival);
  }

  Status Open() {
    ASSIGN_OR_RETURN(log, Log::Open(disk, executor, TestOptions()));
    return Status::Ok();
  }

  // Returns where a write begins. The last one is 1.
  Place WriteFromEnd(std::size_t nth) const {
    std::vector<Place> writes;
    for (const env::DiskRecord& record : disk.journal()) {
      if (record.op == env::DiskOp::kWrite && record.path.ends_with(".segment"))
        writes.push_back({record.path, record.offset});
    }
    return writes.at(writes.size() - nth);
  }

  // Overwrites the segments from `from` on, but leaves the prepared segment after the last write.
  void OverwriteEnd(const Place& from, char filler) {
    const std::string last = WriteFromEnd(1).path;
    for (auto [path, content] : Files()) {
      if (path < from.path || path > last) continue;
      const std::size_t size = content.size();
      content.resize(path == from.path ? from.offset : 0);
      content.resize(size, filler);
      disk.Install(path, content);
    }
  }

  std::map<std::string, std::string> Files() const {
    std::map<std::string, std::string> files;
    const Result<std::vector<std::string>> names = disk.List("wal");
    for (const std::string& name : names.value()) files["wal/" + name] = disk.Content("wal/" + name);
    return files;
  }

  bool ReaderReportsLoss() {
    const Result<std::unique_ptr<ArchiveReader>> reader = ArchiveReader::Open(disk);
    return reader.ok() ? !(*reader)->damage().empty() : reader.status().code() == StatusCode::kDataLoss;
  }

  std::int64_t CountSyncs(const std::string& path) const {
    return std::ranges::count_if(disk.journal(), [&](const env::DiskRecord& record) {
      return record.op == env::DiskOp::kSync && record.path == path;
    });
  }

  ManualExecutor executor;
  env::MemoryDisk disk;
  std::unique_ptr<Log> log;

 private:
  std::uint64_t entries_ = 0;
};

struct LostEndForm {
  const char* name;
  std::function<LogWithEnd::Place(const LogWithEnd&)> begin;
};

std::vector<LostEndForm> LostEndForms() {
  using Place = LogWithEnd::Place;
  const auto inside_write = [](std::size_t nth, std::uint64_t offset) {
    return [=](const LogWithEnd& node) {
      Place place = node.WriteFromEnd(nth);
      place.offset += offset;
      return place;
    };
  };
  const auto in_last_segment = [](std::uint64_t offset) {
    return [=](const LogWithEnd& node) { return Place{node.WriteFromEnd(1).path, offset}; };
  };
  return {
      {"from a write boundary", inside_write(2, 0)},
      {"from inside a write's header", inside_write(2, 10)},
      {"from inside a write's records", inside_write(4, 500)},
      {"the newest segment's writes", in_last_segment(kSegmentHeaderBytes)},
      {"the newest segment with its header", in_last_segment(0)},
      {"across two segments", inside_write(16, 500)},
      {"every segment",
       [](const LogWithEnd&) {
         return Place{"wal/", 0};
       }},
  };
}

struct WayToStop {
  const char* name;
  std::function<void(LogWithEnd&)> stop;
};

std::vector<WayToStop> WaysToStop() {
  return {
      {"a crash of the process", [](LogWithEnd& node) { node.Crash(env::Survival::kEverything); }},
      {"a power cut a little later",
       [](LogWithEnd& node) {
         node.executor.RunFor(2 * kSecond);
         node.Crash(env::Survival::kNothing);
       }},
      {"a power cut after Close",
       [](LogWithEnd& node) {
         EXPECT_TRUE(node.log->Close().ok());
         node.Crash(env::Survival::kNothing);
       }},
      {"a power cut after a restart",
       [](LogWithEnd& node) {
         node.Crash(env::Survival::kNothing);
         EXPECT_TRUE(node.Open().ok());
         node.Crash(env::Survival::kNothing);
       }},
  };
}

void ExpectLostEnd(LogWithEnd& node) {
  const std::map<std::string, std::string> files = node.Files();
  const Status opened = node.Open();
  EXPECT_EQ(opened.reason(), Reason::kLogTruncated) << opened.message();
  EXPECT_TRUE(node.Files() == files);
  EXPECT_TRUE(node.ReaderReportsLoss());
}

TEST(LostEnd, OverwrittenEndIsRefusedAndLeftUnchanged) {
  for (const LostEndForm& form : LostEndForms()) {
    for (const WayToStop& way : WaysToStop()) {
      for (const char filler : {'\0', 'g'}) {
        // Only the longer log has a prepared segment after its last write.
        for (const int entries : {34, 40}) {
          SCOPED_TRACE(testing::Message() << form.name << ", " << way.name << ", " << int{filler} << ", " << entries);
          LogWithEnd node;
          node.Append(entries);
          way.stop(node);

          node.OverwriteEnd(form.begin(node), filler);

          ExpectLostEnd(node);
        }
      }
    }
  }
}

TEST(LostEnd, ZeroedSegmentWhosePredecessorsWereReleasedIsRefused) {
  LogWithEnd node;
  node.Append(34);
  node.log->Release(GroupId(1), {1, LogIndex(34), {}, {}});
  node.executor.RunFor(kSecond);
  node.Crash(env::Survival::kEverything);
  const std::string last = node.WriteFromEnd(1).path;
  ASSERT_EQ(node.Files().begin()->first, last);

  node.OverwriteEnd({last, kSegmentHeaderBytes}, '\0');

  ExpectLostEnd(node);
}

TEST(LostEnd, EndThatIsMissingAfterARestartIsRefusedWithoutTheFile) {
  LogWithEnd node;
  node.Append(3);
  node.Crash(env::Survival::kNothing);
  ASSERT_TRUE(node.Open().ok());
  node.Crash(env::Survival::kNothing);
  ASSERT_TRUE(node.disk.Remove(kDurableFilePath).ok());

  node.OverwriteEnd(node.WriteFromEnd(1), '\0');

  ExpectLostEnd(node);
}

TEST(LostEnd, PowerCutAtAnyStepIsNoLostEnd) {
  for (const env::Survival survival :
       {env::Survival::kNothing, env::Survival::kPrefix, env::Survival::kTornSectors, env::Survival::kEverything}) {
    for (std::uint64_t step = 1; step <= 80; ++step) {
      SCOPED_TRACE(step);
      LogWithEnd node(/*seed=*/step);
      node.disk.StopAfter(step);
      while (!node.disk.stopped()) {
        node.Append(1);
        node.executor.RunFor(kSecond / 4);
      }
      node.Crash(survival);

      EXPECT_FALSE(node.ReaderReportsLoss());
      const Status opened = node.Open();
      EXPECT_TRUE(opened.ok()) << opened.message();
    }
  }
}

TEST(LostEnd, MissingTornOrForeignFileIsNoEvidenceAndIsReplaced) {
  const Identity identity = TestOptions().identity;
  const std::string ahead = EncodeDurableRecord({identity.cluster, identity.self, 1'000});
  const std::optional<std::string> contents[] = {
      std::nullopt,
      "",
      ahead.substr(0, 40),
      ahead.substr(0, 40) + std::string(100, 'g'),
      EncodeDurableRecord({ClusterId(1), identity.self, 1'000}),
      EncodeDurableRecord({identity.cluster, ReplicaId(1), 1'000}),
  };
  for (const std::optional<std::string>& content : contents) {
    LogWithEnd node;
    node.Append(3);
    node.Crash(env::Survival::kNothing);
    ASSERT_TRUE(node.disk.Remove(kDurableFilePath).ok());
    if (content) node.disk.Install(kDurableFilePath, *content);

    EXPECT_FALSE(node.ReaderReportsLoss());
    ASSERT_TRUE(node.Open().ok());

    EXPECT_EQ(*ReadDurableNumber(node.disk, "wal", identity), node.log->found());
  }
}

TEST(LostEnd, NewLogIgnoresTheFileOfAnEarlierLog) {
  LogWithEnd node;
  node.Append(5);
  node.Crash(env::Survival::kEverything);
  for (const auto& [path, content] : node.Files()) {
    if (path == kDurableFilePath) continue;
    ASSERT_TRUE(node.disk.Remove(path).ok());
  }
  node.disk.FailWrites(kDurableFilePath, 1, Status::Unavailable("input/output error"));

  ASSERT_TRUE(node.Open().ok());
  node.Crash(env::Survival::kNothing);

  EXPECT_TRUE(node.Open().ok());
}

TEST(LostEnd, LogWorksWhileTheFileCannotBeWrittenAndIsProtectedAfterwards) {
  const std::function<void(env::MemoryDisk&)> faults[] = {
      // The start creates the new identity first.
      [](env::MemoryDisk& disk) { disk.FailOperation(env::DiskOp::kCreate, 2, Status::ResourceExhausted("full")); },
      [](env::MemoryDisk& disk) { disk.FailWrites(kDurableFilePath, 3, Status::Unavailable("input/output error")); },
      [](env::MemoryDisk& disk) { disk.FailSyncs(kDurableFilePath, 1, Status::Unavailable("input/output error")); },
  };
  for (const auto& inject : faults) {
    LogWithEnd node;
    node.Crash(env::Survival::kNothing);
    ASSERT_TRUE(node.disk.Remove(kDurableFilePath).ok());
    inject(node.disk);

    ASSERT_TRUE(node.Open().ok());
    node.Append(5);
    EXPECT_EQ(node.log->stats().batches, 5u);

    node.executor.RunFor(2 * kSecond);
    node.Crash(env::Survival::kNothing);
    node.OverwriteEnd(node.WriteFromEnd(2), '\0');
    ExpectLostEnd(node);
  }
}

TEST(LostEnd, FileIsSyncedAtMostOnceASecondAndNotWhileTheLogIsIdle) {
  LogWithEnd node;
  const std::int64_t at_start = node.CountSyncs(kDurableFilePath);
  for (int i = 0; i < 50; ++i) {
    node.Append(1);
    node.executor.RunFor(kSecond / 10);
  }
  EXPECT_GE(node.CountSyncs(kDurableFilePath) - at_start, 4);
  EXPECT_LE(node.CountSyncs(kDurableFilePath) - at_start, 5);

  node.executor.RunFor(2 * kSecond);
  const std::uint64_t operations = node.disk.counters().operations;
  node.executor.RunFor(60 * kSecond);
  EXPECT_EQ(node.disk.counters().operations, operations);
}

}  // namespace
}  // namespace quorate::wal
