#include "store/engine_rocksdb/space_reclaimer.h"

#include <gtest/gtest.h>
#include <rocksdb/snapshot.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <optional>
#include <random>
#include <string>
#include <thread>

#include "store/engine_rocksdb/incoming_files.h"
#include "store/engine_rocksdb/rocks_engine_testing.h"

namespace quorate::store {
namespace {

constexpr int kRows = 1'000;
constexpr std::size_t kValueBytes = 4'000;

// Starts with one file of 4 MB on a disk that has only 3 MB left, so that an ordinary compaction would not fit.
class SpaceReclaimerTest : public testing::Test {
 protected:
  SpaceReclaimerTest() {
    RocksOptions options;
    options.directory = directory_.keyspace();
    options.measure_volume = [this] { return VolumeSpace{free_bytes_, 1 << 30}; };
    files_ = *RocksFiles::Open(options);
    Write(0, kRows, /*seed=*/1);
    free_bytes_ = 3 << 20;
  }

  static std::string KeyOf(int row) { return std::to_string(kRows + row); }
  static std::string ValueOf(int row, int seed) {
    std::string value(kValueBytes, '\0');
    std::mt19937 random(static_cast<unsigned>(row + seed * kRows));
    std::ranges::generate(value, [&random] { return static_cast<char>(random()); });
    return value;
  }
  void Write(int begin, int end, int seed) {
    IncomingFiles incoming(*files_);
    incoming.TurnTo(RowPrefix(GroupId(1), 1));
    for (int row = begin; row < end; ++row) {
      const Bytes value(ValueOf(row, seed));
      incoming.Add(Table::kValue, KeyOf(row), &value);
    }
    ASSERT_TRUE(incoming.TakeIn().ok());
  }
  void Erase(int begin, int end) {
    IncomingFiles incoming(*files_);
    incoming.TurnTo(RowPrefix(GroupId(1), 1));
    incoming.Erase({Table::kValue, KeyOf(begin), KeyOf(end)});
    ASSERT_TRUE(incoming.TakeIn().ok());
  }
  std::optional<std::string> Read(int row, const rocksdb::Snapshot* snapshot = nullptr) {
    rocksdb::ReadOptions options;
    options.snapshot = snapshot;
    std::string value;
    const bool found =
        files_->db().Get(options, RowKey(RowPrefix(GroupId(1), 1), Table::kValue, KeyOf(row)), &value).ok();
    return found ? std::optional(value) : std::nullopt;
  }
  // The test's time limit ends a wait that never would.
  void AwaitFilesOfAtMost(std::uint64_t bytes_max) {
    for (std::uint64_t bytes = UINT64_MAX; bytes > bytes_max; std::this_thread::sleep_for(std::chrono::milliseconds(5)))
      ASSERT_TRUE(files_->db().GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &bytes));
  }

  const TemporaryDirectory directory_;
  std::atomic<std::uint64_t> free_bytes_ = 1 << 30;
  std::unique_ptr<RocksFiles> files_;
};

TEST_F(SpaceReclaimerTest, DeletedRowsLeaveATightDiskAndAllOthersStay) {
  Erase(100, 900);
  Write(500, 510, /*seed=*/2);
  AwaitFilesOfAtMost(kRows * kValueBytes / 4);

  for (int row = 0; row < kRows; ++row) {
    std::optional<std::string> expected;
    if (row < 100 || row >= 900) expected = ValueOf(row, 1);
    if (row >= 500 && row < 510) expected = ValueOf(row, 2);
    ASSERT_TRUE(Read(row) == expected) << row;
  }
}

TEST_F(SpaceReclaimerTest, RequestFreesTheDeletedRowsOfAnyDiskBeforeItEnds) {
  for (const std::uint64_t free_bytes : {1 << 30, 3 << 20}) {
    free_bytes_ = 1 << 30;
    Write(0, kRows, /*seed=*/1);
    files_->ReclaimSpace();
    while (files_->is_reclaiming_space()) std::this_thread::sleep_for(std::chrono::milliseconds(5));

    free_bytes_ = free_bytes;
    Erase(100, 900);
    files_->ReclaimSpace();
    while (files_->is_reclaiming_space()) std::this_thread::sleep_for(std::chrono::milliseconds(5));
    EXPECT_LT(files_->Stats().disk_bytes, kRows * kValueBytes / 4) << free_bytes;
    EXPECT_TRUE(Read(99) == ValueOf(99, 1));
  }
}

TEST_F(SpaceReclaimerTest, OverwrittenRowsAboveTheLastLevelLeaveATightDisk) {
  free_bytes_ = 6 << 20;
  for (int seed = 2; seed <= 12; ++seed) Write(0, 100, seed);
  AwaitFilesOfAtMost((kRows + 250) * kValueBytes);

  for (int row = 0; row < kRows; ++row) ASSERT_TRUE(Read(row) == ValueOf(row, row < 100 ? 12 : 1)) << row;
}

TEST_F(SpaceReclaimerTest, OpenSnapshotKeepsTheDeletedRowsUntilItIsReleased) {
  {
    rocksdb::ManagedSnapshot backup(&files_->db());
    Erase(100, 900);
    // The reclaimer takes a snapshot of its own when it has seen the deletion.
    for (std::uint64_t snapshots = 0; snapshots < 2; std::this_thread::sleep_for(std::chrono::milliseconds(5)))
      ASSERT_TRUE(files_->db().GetIntProperty(rocksdb::DB::Properties::kNumSnapshots, &snapshots));
    for (int row = 0; row < kRows; ++row) ASSERT_TRUE(Read(row, backup.snapshot()) == ValueOf(row, 1)) << row;
  }
  AwaitFilesOfAtMost(kRows * kValueBytes / 4);
}

}  // namespace
}  // namespace quorate::store
