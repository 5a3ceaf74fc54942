// Injects each kind of disk error under RocksDB. An intact keyspace must never be reported as damaged, no acknowledged
// write may be lost, and the engine must recover from transient errors automatically.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "base/time_units.h"
#include "env/disk_testing.h"
#include "store/engine_rocksdb/batch_writer.h"
#include "store/engine_rocksdb/failing_files_testing.h"
#include "store/engine_rocksdb/group_rows.h"
#include "store/engine_rocksdb/guarded_file_system.h"
#include "store/engine_rocksdb/rocks_engine_testing.h"
#include "store/engine_rocksdb/rocks_files.h"

namespace quorate::store {
namespace {

namespace fs = std::filesystem;
using env::DiskCall;
using env::DiskFaults;
using testing::HasSubstr;

// Too few to trigger a compaction, which would abort the process if it failed during Open.
constexpr std::uint64_t kBatches = 3;

class DiskFaultsTest : public testing::Test {
 protected:
  Result<std::unique_ptr<RocksEngine>> Open(const std::string& directory, std::uint64_t first_log_index = 1) {
    RocksOptions options;
    options.directory = directory;
    options.env = env_.get();
    options.log_begins = LogIndex(first_log_index);
    options.patience_ns = timeout_ns_;
    options.manifest_bytes = manifest_bytes_;
    options.on_damage = [this](const Status& status) { damage_.push_back(status.message()); };
    options.on_failure = [this](const Status& status) { failures_.push_back(status.message()); };
    return RocksEngine::Open(std::move(options), executor_);
  }
  Status Write(RocksEngine& engine, std::uint64_t n) {
    std::optional<Status> result;
    engine.Write([n] { return NumberedBatch(n); }, [&](Status status) { result = std::move(status); });
    EXPECT_TRUE(executor_.RunUntil([&] { return result.has_value(); }));
    return *result;
  }
  void MakeKeyspace(const std::string& directory, std::uint64_t batches = kBatches) {
    Result<std::unique_ptr<RocksEngine>> engine = Open(directory);
    ASSERT_TRUE(engine.ok()) << engine.status().message();
    for (std::uint64_t n = 1; n <= batches; ++n) ASSERT_TRUE(Write(**engine, n).ok());
  }
  // Heals the disk and expects all batches up to `n`, and possibly one more that was not acknowledged.
  void ExpectIntact(const std::string& directory, std::uint64_t n, const std::string& context) {
    SCOPED_TRACE(context);
    faults_.Heal();
    const Result<std::unique_ptr<RocksEngine>> engine = Open(directory);
    ASSERT_TRUE(engine.ok()) << engine.status().message();
    EXPECT_GE((*engine)->flushed().value, n);
    EXPECT_LE((*engine)->flushed().value, n + 1);
    ExpectStateAfterBatch(*(*engine)->Pin(), (*engine)->flushed().value);
  }
  // Copies the directory as a crash would leave it. RocksDB may be writing in the background, so this repeats until no
  // file changed during the copy.
  std::string CopyDirectory(const std::string& directory) {
    std::string copy = directory + ".copy";
    std::map<std::string, std::uint64_t> before;
    std::error_code changed;
    do {
      before = FileSizes(directory);
      fs::remove_all(copy);
      fs::copy(directory, copy, fs::copy_options::recursive, changed);
    } while (changed || FileSizes(directory) != before);
    return copy;
  }
  static std::map<std::string, std::uint64_t> FileSizes(const std::string& directory) {
    std::map<std::string, std::uint64_t> files;
    std::error_code ignored;
    for (const auto& file : fs::recursive_directory_iterator(directory)) {
      const std::string& path = file.path().native();
      if (!path.ends_with("/LOG")) files[path] = file.is_regular_file(ignored) ? file.file_size(ignored) : 0;
    }
    return files;
  }

  const TemporaryDirectory temporary_;
  const std::string keyspace_ = temporary_.keyspace();
  DiskFaults faults_;
  std::unique_ptr<rocksdb::Env> env_ = rocksdb::NewCompositeEnv(std::make_shared<FailingFileSystem>(faults_));
  env::QueueExecutor executor_;
  std::uint64_t timeout_ns_ = kMinute;
  std::uint64_t manifest_bytes_ = RocksOptions().manifest_bytes;
  std::vector<std::string> damage_;
  std::vector<std::string> failures_;
};

std::string ErrorMessage(int error) {
  return std::generic_category().message(error);
}

TEST_F(DiskFaultsTest, PersistentFaultDuringOpenIsReportedAndLosesNoData) {
  MakeKeyspace(keyspace_);
  for (const auto& [call, name] : env::kDiskCalls) {
    for (const int error : {EACCES, EDQUOT, ESTALE}) {  // The errors with special handling.
      const std::string directory = CopyDirectory(keyspace_);
      faults_.Fail(call, error);
      const Status status = Open(directory).status();
      if (faults_.hits() == 0) break;  // Open makes no such call.
      const std::string context = std::string(name) + ": " + ErrorMessage(error) + " -> " + status.message();
      if (!status.ok()) {
        EXPECT_NE(status.code(), StatusCode::kDataLoss) << context;
        EXPECT_THAT(status.message(),
                    AllOf(HasSubstr(keyspace_), HasSubstr(ErrorMessage(error)), HasSubstr("remove the cause")));
      }
      ExpectIntact(directory, kBatches, context);
    }
  }
}

TEST_F(DiskFaultsTest, AnySingleFaultDuringOpenLosesNoData) {
  MakeKeyspace(keyspace_);
  std::size_t error_index = 0;
  for (const auto& [call, name] : env::kDiskCalls) {
    for (std::uint64_t skip = 0;; skip = 2 * skip + 1) {
      const int error = env::kDiskErrors[error_index++ % std::size(env::kDiskErrors)];
      const std::string directory = CopyDirectory(keyspace_);
      faults_.Fail(call, error, 1, "", skip);
      const Status status = Open(directory).status();
      if (faults_.hits() == 0) break;
      const std::string context =
          std::string(name) + " " + std::to_string(skip) + ": " + ErrorMessage(error) + " -> " + status.message();
      EXPECT_NE(status.code(), StatusCode::kDataLoss) << context;
      ExpectIntact(directory, kBatches, context);
    }
  }
}

// Retries the write until it succeeds, as WriteBuffer does. A crash after any failed attempt must leave a keyspace that
// opens.
TEST_F(DiskFaultsTest, WriteSucceedsOnRetryAfterAnyTransientFault) {
  constexpr int kAttemptsMax = 8;
  MakeKeyspace(keyspace_);
  std::uint64_t n = kBatches;
  std::size_t error_index = 0;
  for (const std::string path_substring : {"/in/", "MANIFEST"}) {
    for (const auto& [call, name] : env::kDiskCalls) {
      if (call == DiskCall::kRead) continue;  // A failed read of a new file trips an assertion in RocksDB 7.8.
      Result<std::unique_ptr<RocksEngine>> engine = Open(keyspace_);
      ASSERT_TRUE(engine.ok()) << engine.status().message();
      for (std::uint64_t skip = 0;; skip = 2 * skip + 1) {
        const int error = env::kDiskErrors[error_index++ % std::size(env::kDiskErrors)];
        const std::string context = std::string(name) + " " + std::to_string(skip) + ": " + ErrorMessage(error);
        SCOPED_TRACE(context);
        std::uint64_t times = 3;
        faults_.Fail(call, error, times, path_substring, skip);
        int attempts = 0;
        Status status;
        do {
          status = Write(**engine, n + 1);
          if (!status.ok()) {
            const std::string crash_image = CopyDirectory(keyspace_);
            times -= std::min(times, faults_.hits());
            ExpectIntact(crash_image, n, "after " + status.message());
            faults_.Fail(call, error, times, path_substring);
          }
        } while (!status.ok() && ++attempts < kAttemptsMax);
        ASSERT_TRUE(status.ok()) << status.message();
        ++n;
        if (attempts == 0 && faults_.hits() == 0) break;
      }
      engine->reset();
      ExpectIntact(keyspace_, n, std::string(name));
    }
  }
  EXPECT_THAT(damage_, testing::IsEmpty());
  EXPECT_THAT(failures_, testing::IsEmpty());
}

TEST_F(DiskFaultsTest, FullDiskIsRetriedAndOtherPersistentFaultsAreFatal) {
  timeout_ns_ = 0;
  for (const int error : env::kDiskErrors) {
    const std::string directory = keyspace_ + std::to_string(error);
    MakeKeyspace(directory);
    Result<std::unique_ptr<RocksEngine>> engine = Open(directory);
    ASSERT_TRUE(engine.ok());
    faults_.Fail(DiskCall::kWrite, error, DiskFaults::kForever, "/in/");
    for (int i = 0; i < 3; ++i) EXPECT_FALSE(Write(**engine, kBatches + 1).ok());
    if (error == ENOSPC || error == EDQUOT) {
      EXPECT_TRUE((*engine)->out_of_room());
      EXPECT_THAT(failures_, testing::IsEmpty()) << ErrorMessage(error);
    } else {
      EXPECT_FALSE((*engine)->out_of_room());
      ASSERT_EQ(failures_.size(), 1u) << ErrorMessage(error);
      EXPECT_THAT(failures_[0], AllOf(HasSubstr(ErrorMessage(error)), HasSubstr("start this member again")));
      failures_.clear();
    }
    faults_.Heal();
    while (!Write(**engine, kBatches + 1).ok()) {
    }
    EXPECT_FALSE((*engine)->out_of_room());
    engine->reset();
    ExpectIntact(directory, kBatches + 1, ErrorMessage(error));
  }
}

TEST_F(DiskFaultsTest, FailedManifestWriteIsRetriedAndKeyspaceStillOpens) {
  for (const DiskCall call : {DiskCall::kWrite, DiskCall::kSync}) {
    for (const int error : {ENOSPC, EIO}) {
      const std::string directory = keyspace_ + std::to_string(static_cast<int>(call)) + "-" + std::to_string(error);
      SCOPED_TRACE(directory);
      MakeKeyspace(directory);
      Result<std::unique_ptr<RocksEngine>> engine = Open(directory);
      ASSERT_TRUE(engine.ok());
      bool done = false;
      const auto write = [&](std::uint64_t n) {
        done = false;
        (*engine)->Write([n] { return NumberedBatch(n); }, [&](const Status& status) { done = status.ok(); });
      };
      faults_.Fail(call, error, DiskFaults::kForever, "MANIFEST");
      write(kBatches + 1);
      ASSERT_TRUE(executor_.RunUntil([&] { return faults_.hits() > 2; }));
      EXPECT_FALSE(done);
      ASSERT_TRUE(executor_.RunUntil([&] { return (*engine)->out_of_room() == (error == ENOSPC); }));
      ExpectIntact(CopyDirectory(directory), kBatches, "as a process leaves it that ends meanwhile");
      ASSERT_TRUE(executor_.RunUntil([&] { return done; }));
      write(kBatches + 2);
      ASSERT_TRUE(executor_.RunUntil([&] { return done; }));
      faults_.Fail(call, error, DiskFaults::kForever, "MANIFEST");
      write(kBatches + 3);
      ASSERT_TRUE(executor_.RunUntil([&] { return faults_.hits() > 0; }));
      engine->reset();
      ExpectIntact(directory, kBatches + 2, "as an engine leaves it that did not wait to the end");
    }
  }
}

TEST_F(DiskFaultsTest, SwitchToANewManifestSurvivesAnyTransientFault) {
  constexpr int kAttemptsMax = 8;
  manifest_bytes_ = 1;  // Every write starts a new manifest.
  Result<std::unique_ptr<RocksEngine>> engine = Open(keyspace_);
  ASSERT_TRUE(engine.ok()) << engine.status().message();
  const auto current = [this] {
    std::string manifest;
    std::ifstream(keyspace_ + "/db/CURRENT") >> manifest;
    return manifest;
  };
  std::uint64_t n = 0;
  for (const auto& [call, name] : env::kDiskCalls) {
    if (call == DiskCall::kRead) continue;  // A failed read of a new file trips an assertion in RocksDB 7.8.
    for (std::uint64_t skip = 0;; ++skip) {
      SCOPED_TRACE(std::string(name) + " " + std::to_string(skip));
      const std::string before = current();
      faults_.Fail(call, ENOSPC, 1, "/db", skip);
      Status status;
      int attempts = 0;
      do {
        status = Write(**engine, n + 1);
      } while (!status.ok() && ++attempts < kAttemptsMax);
      ASSERT_TRUE(status.ok()) << status.message();
      ++n;
      EXPECT_NE(current(), before);
      if (faults_.hits() == 0) break;
    }
  }
  engine->reset();
  ExpectIntact(keyspace_, n, "after all switches");
  EXPECT_THAT(damage_, testing::IsEmpty());
  EXPECT_THAT(failures_, testing::IsEmpty());
}

TEST_F(DiskFaultsTest, InstallDoesNotInheritRowsThatAnAbortedOneCouldNotRemove) {
  using Kind = BatchWriter::Job::Kind;
  RocksOptions options;
  options.directory = keyspace_;
  options.env = env_.get();
  const Result<std::unique_ptr<RocksFiles>> files = RocksFiles::Open(options);
  ASSERT_TRUE(files.ok()) << files.status().message();
  BatchWriter writer(**files);
  ASSERT_TRUE(writer.Load().ok());
  const auto run = [&](Kind kind, std::vector<TableWrite> rows = {}) {
    const auto result = std::make_shared<std::promise<StatusCode>>();
    writer.Add({kind, options.group,
                [&rows] {
                  return EngineBatch{LogIndex(9), rows, {}};
                },
                [result](const Status& status) { result->set_value(status.code()); }});
    return result->get_future().get();
  };
  const auto installed = [&](std::string_view key) {
    std::string value;
    return (*files)->db().Get({}, RowKey(RowPrefix(options.group, 2), Table::kKv, key), &value).ok();
  };

  ASSERT_EQ(run(Kind::kBatch), StatusCode::kOk);
  ASSERT_EQ(run(Kind::kInstallRows, {{Table::kKv, "old", Bytes::Copy("row")}}), StatusCode::kOk);
  // The row now shares its table with others, so its removal needs a new file.
  rocksdb::CompactRangeOptions everything;
  everything.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
  ASSERT_TRUE((*files)->db().CompactRange(everything, nullptr, nullptr).ok());
  faults_.Fail(DiskCall::kCreate, ENOSPC, DiskFaults::kForever, "/in/");
  ASSERT_EQ(run(Kind::kAbortInstall), StatusCode::kResourceExhausted);

  faults_.Heal();
  EXPECT_EQ(run(Kind::kInstallRows, {{Table::kKv, "new", Bytes::Copy("row")}}), StatusCode::kOk);
  EXPECT_EQ(run(Kind::kFinishInstall), StatusCode::kOk);
  EXPECT_TRUE(installed("new"));
  EXPECT_FALSE(installed("old"));
}

// The restore of a space opens its engine again just after an install, which queues a sweep.
TEST_F(DiskFaultsTest, SweepBehindABlockedWriteDoesNotPreventOpeningItsGroup) {
  RocksOptions options;
  options.directory = keyspace_;
  const Result<std::unique_ptr<RocksFiles>> files = RocksFiles::Open(options);
  ASSERT_TRUE(files.ok()) << files.status().message();
  std::promise<void> unblocked;
  BatchWriter writer(**files);
  ASSERT_TRUE(writer.Load().ok());
  writer.Add({BatchWriter::Job::Kind::kBatch, GroupId(2), [ready = unblocked.get_future().share()] {
                ready.wait();
                return EngineBatch{LogIndex(9), {}, {}};
              }});
  writer.Add({BatchWriter::Job::Kind::kSweep, GroupId(3)});
  EXPECT_TRUE(writer.AwaitIdle(GroupId(3)).ok());
  unblocked.set_value();
}

// Returns the key of a value that no read has brought into the cache since the keyspace was opened.
std::string UncachedKey() {
  return EncodeRecordKey({2 * kRecordsPerBatch + kRecordsPerBatch / 2, 0});
}

// In the next two tests, a read fails only once. A wrong retry then makes the read succeed instead of hang.
TEST_F(DiskFaultsTest, ReadDoesNotWaitWhileTheManifestSwitchWaitsForTheDisk) {
  DiskFaults read_faults;  // faults_ holds only one fault at a time.
  env_ = rocksdb::NewCompositeEnv(
      std::make_shared<FailingFileSystem>(faults_, std::make_shared<FailingFileSystem>(read_faults)));
  MakeKeyspace(keyspace_);
  manifest_bytes_ = 1;  // Every write starts a new manifest.
  std::optional<Status> written;
  Result<std::unique_ptr<RocksEngine>> engine = Open(keyspace_);
  ASSERT_TRUE(engine.ok()) << engine.status().message();

  faults_.Fail(DiskCall::kSyncDirectory, EIO, DiskFaults::kForever, "/db");
  (*engine)->Write([] { return NumberedBatch(kBatches + 1); }, [&](Status status) { written = std::move(status); });
  ASSERT_TRUE(executor_.RunUntil([&] { return written.has_value() || faults_.hits() > 2; }));
  ASSERT_FALSE(written.has_value()) << written->message();

  read_faults.Fail(DiskCall::kRead, EIO, 1, ".sst");
  EXPECT_EQ((*engine)->Pin()->Get(Table::kValue, UncachedKey()).status().code(), StatusCode::kUnavailable);
  ExpectStateAfterBatch(*(*engine)->Pin(), kBatches);

  faults_.Heal();
  ASSERT_TRUE(executor_.RunUntil([&] { return written.has_value(); }));
  EXPECT_TRUE(written->ok()) << written->message();
  engine->reset();
  ExpectIntact(keyspace_, kBatches + 1, "after the switch");
  EXPECT_THAT(damage_, testing::IsEmpty());
  EXPECT_THAT(failures_, testing::IsEmpty());
}

TEST_F(DiskFaultsTest, FirstReadOfANewThreadReturnsTheDiskError) {
  MakeKeyspace(keyspace_);
  const Result<std::unique_ptr<RocksEngine>> engine = Open(keyspace_);
  ASSERT_TRUE(engine.ok()) << engine.status().message();
  const std::shared_ptr<const EngineView> view = (*engine)->Pin();
  for (const bool multi_get : {false, true}) {
    faults_.Fail(DiskCall::kRead, EIO, 1, ".sst");
    Status status;
    std::thread([&] {
      status = multi_get ? view->MultiGet(Table::kValue, {UncachedKey()}).status()
                         : view->Get(Table::kValue, UncachedKey()).status();
    }).join();
    EXPECT_EQ(status.code(), StatusCode::kUnavailable) << multi_get;
  }
}

TEST_F(DiskFaultsTest, UnreadableRowIsUnavailableNotMissingOrCorrupt) {
  MakeKeyspace(keyspace_);
  RocksOptions options;
  options.directory = keyspace_;
  options.env = env_.get();
  const Result<std::unique_ptr<RocksFiles>> files = RocksFiles::Open(options);
  ASSERT_TRUE(files.ok()) << files.status().message();
  (void)TakeFailedRead();  // Makes this thread's calls return errors instead of retrying.
  faults_.Fail(DiskCall::kRead, EIO, DiskFaults::kForever, ".sst");
  EXPECT_EQ(FindGroup((*files)->db(), options.group).status().code(), StatusCode::kUnavailable);
  faults_.Heal();
  EXPECT_EQ(FindGroup((*files)->db(), options.group)->applied, LogIndex(kBatches));
}

// With range deletions present, RocksDB's iterators can silently skip an unreadable table (RocksDB issue 11782).
TEST_F(DiskFaultsTest, ScanWithFailedReadReturnsErrorOrAllRows) {
  MakeKeyspace(keyspace_);
  int failures = 0;
  for (std::uint64_t skip = 0;; skip = 2 * skip + 1) {
    SCOPED_TRACE(skip);
    const Result<std::unique_ptr<RocksEngine>> engine = Open(keyspace_);
    ASSERT_TRUE(engine.ok());
    const std::shared_ptr<const EngineView> view = (*engine)->Pin();
    faults_.Fail(DiskCall::kRead, EIO, 1, ".sst", skip);
    Revision rows = 0;
    const Status status = view->Scan(Table::kKv, {}, {}, [&](auto, auto) { return ++rows > 0; });
    const bool failed = faults_.hits() > 0;
    faults_.Heal();
    EXPECT_TRUE(!status.ok() || rows == 3 * kRecordsPerBatch) << rows << " rows, and no error";
    if (!failed) break;
    ++failures;
  }
  EXPECT_GT(failures, 1);
}

TEST_F(DiskFaultsTest, MultiGetWithFailedReadReturnsErrorOrAllRows) {
  MakeKeyspace(keyspace_);
  std::vector<std::string> keys;
  const auto collect = [&keys](std::string_view key, auto) { return !keys.emplace_back(key).empty(); };
  ASSERT_TRUE((*Open(keyspace_))->Pin()->Scan(Table::kKv, {}, {}, collect).ok());
  int failures = 0;
  for (std::uint64_t skip = 0;; skip = 2 * skip + 1) {
    SCOPED_TRACE(skip);
    const Result<std::unique_ptr<RocksEngine>> engine = Open(keyspace_);
    ASSERT_TRUE(engine.ok());
    const std::shared_ptr<const EngineView> view = (*engine)->Pin();
    faults_.Fail(DiskCall::kRead, EIO, 1, ".sst", skip);
    const Result<std::vector<std::optional<Bytes>>> rows = view->MultiGet(Table::kKv, keys);
    const bool failed = faults_.hits() > 0;
    faults_.Heal();
    EXPECT_TRUE(rows.ok() ? std::ranges::count(*rows, std::optional<Bytes>()) == 0
                          : rows.status().code() == StatusCode::kUnavailable);
    if (!failed) break;
    ++failures;
  }
  EXPECT_GT(failures, 1);
}

TEST_F(DiskFaultsTest, CompactionWithFailedReadLosesNoData) {
  MakeKeyspace(keyspace_);
  rocksdb::CompactRangeOptions everything;
  everything.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
  for (std::uint64_t skip = 0;; skip = 2 * skip + 1) {
    RocksOptions options;
    options.directory = CopyDirectory(keyspace_);
    options.env = env_.get();
    Result<std::unique_ptr<RocksFiles>> files = RocksFiles::Open(options);
    ASSERT_TRUE(files.ok()) << files.status().message();
    faults_.Fail(DiskCall::kRead, EIO, 1, ".sst", skip);
    const rocksdb::Status compacted = (*files)->db().CompactRange(everything, nullptr, nullptr);
    const bool failed = faults_.hits() > 0;
    files->reset();
    ExpectIntact(options.directory, kBatches, std::to_string(skip) + ": " + compacted.ToString());
    if (!failed) break;
  }
}

// Without GuardedFileSystem, a failed manifest sync can leave a manifest that names a deleted table.
TEST_F(DiskFaultsTest, ManifestWithMissingTablesOpensOnlyIfLogCoversTheBatch) {
  constexpr std::uint64_t kBefore = 1;
  MakeKeyspace(keyspace_, kBefore);
  std::vector<fs::path> before;
  for (const auto& file : fs::directory_iterator(keyspace_ + "/db")) before.push_back(file.path());
  {
    Result<std::unique_ptr<RocksEngine>> engine = Open(keyspace_);
    ASSERT_TRUE(engine.ok() && Write(**engine, kBefore + 1).ok());
  }
  for (const auto& file : fs::directory_iterator(keyspace_ + "/db")) {
    const bool is_new = std::find(before.begin(), before.end(), file.path()) == before.end();
    if (is_new && file.path().extension() == ".sst") fs::remove(file.path());
  }
  const Status too_old = Open(keyspace_, kBefore + 2).status();
  EXPECT_EQ(too_old.code(), StatusCode::kDataLoss) << "entry " << kBefore + 1 << " is nowhere else";
  const Result<std::unique_ptr<RocksEngine>> engine = Open(keyspace_, kBefore + 1);
  ASSERT_TRUE(engine.ok()) << engine.status().message();
  EXPECT_EQ((*engine)->flushed(), LogIndex(kBefore));
  ExpectStateAfterBatch(*(*engine)->Pin(), kBefore);
}

}  // namespace
}  // namespace quorate::store
