// These functions decide where one of RocksDB's files ends and the next begins.
//
// Problem: a compaction rewrites every file that a newer file overlaps. Each batch changes a few rows that lie far
// apart, such as the applied index and the cluster's time. If one file held them all, or if they shared a file with
// many idle rows, then the idle rows would be rewritten every few batches.
//
// Rule: a section is one table of one group. A file with rows of several sections stays small, and a compaction ends
// the files of the tables that are changed in place early too. A batch is cut where it skips stored files. Small
// sections still share a file, so the number of files follows the size of the data, and not the number of groups.
//
// The history is also cut between its regions (store/dead_lists.h), so that sweeping one region rewrites no other.
//
// They may be called from any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace rocksdb {
class SstPartitionerFactory;
}

namespace quorate::store {

inline constexpr std::uint64_t kMixedFileBytes = 256 << 10;  // The size of a file that has several sections.

std::string_view SectionOf(std::string_view row);
bool IsHistory(std::string_view row);  // Whether the row is a record or a value. New ones follow all older ones.

// Returns the object that applies the rule to the files that compactions write.
std::shared_ptr<rocksdb::SstPartitionerFactory> MakePartitionerFactory();

struct StoredFile {
  std::string first_row;
  std::string last_row;
  std::uint64_t bytes = 0;
};

// BatchCutter applies the rule to the files of one ingestion. Not thread-safe.
class BatchCutter {
 public:
  // `stored` is sorted by first row, and outlives the cutter. If it is out of date, the cuts are only less useful.
  explicit BatchCutter(const std::vector<StoredFile>& stored) : stored_(stored) {}

  // Returns whether `row` begins a new file. `file_bytes` is the size of the present one. Rows ascend.
  bool BeginsFile(std::string_view row, bool is_deletion, std::uint64_t file_bytes);

 private:
  const std::vector<StoredFile>& stored_;
  std::size_t next_stored_ = 0;  // The first file that begins after the last row.
  std::size_t files_ = 0;
  std::string section_;
  std::string region_;
  bool deletes_history_ = false;
  bool is_mixed_ = false;
};

}  // namespace quorate::store
