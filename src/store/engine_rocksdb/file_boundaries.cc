#include "store/engine_rocksdb/file_boundaries.h"

#include <rocksdb/sst_partitioner.h>

#include "store/engine.h"

namespace quorate::store {
namespace {

constexpr std::size_t kSectionBytes = 17;  // The group, its incarnation and the table.
constexpr std::uint64_t kInPlaceFileBytes = 1 << 20;
// Each file of an ingestion costs a sync. After so many files, the next cut must save twice as much.
constexpr std::size_t kFilesPerDoubling = 8;

// Returns the prefix that the rows of one region of the history share. For another row, returns its section.
std::string_view RegionPrefixOf(std::string_view row) {
  static_assert(kRegionRevisions == 1 << 16, "a region's revisions differ in their last two bytes");
  constexpr std::size_t kRegionBytes = sizeof(Revision) - 2;
  return row.substr(0, IsHistory(row) ? kSectionBytes + kRegionBytes : kSectionBytes);
}

class Partitioner final : public rocksdb::SstPartitioner {
 public:
  const char* Name() const override { return "QuorateSections"; }
  bool CanDoTrivialMove(const rocksdb::Slice&, const rocksdb::Slice&) override { return true; }

  rocksdb::PartitionerResult ShouldPartition(const rocksdb::PartitionerRequest& request) override {
    const std::string_view row = request.current_user_key->ToStringView();
    const std::uint64_t bytes = request.current_output_file_size;
    const std::string_view previous = request.prev_user_key->ToStringView();
    is_mixed_ = is_mixed_ || SectionOf(row) != SectionOf(previous);

    const bool may_end = !IsHistory(row) || RegionPrefixOf(row) != RegionPrefixOf(previous);
    const bool is_full = is_mixed_ ? bytes >= kMixedFileBytes : bytes >= kInPlaceFileBytes && may_end;
    if (!is_full) return rocksdb::kNotRequired;
    is_mixed_ = false;
    return rocksdb::kRequired;
  }

 private:
  bool is_mixed_ = false;
};

class PartitionerFactory final : public rocksdb::SstPartitionerFactory {
 public:
  const char* Name() const override { return "QuorateSections"; }
  std::unique_ptr<rocksdb::SstPartitioner> CreatePartitioner(const rocksdb::SstPartitioner::Context&) const override {
    return std::make_unique<Partitioner>();
  }
};

}  // namespace

std::string_view SectionOf(std::string_view row) {
  return row.substr(0, kSectionBytes);
}

bool IsHistory(std::string_view row) {
  return row.size() >= kSectionBytes && static_cast<Table>(row[kSectionBytes - 1]) >= Table::kKv;
}

std::shared_ptr<rocksdb::SstPartitionerFactory> MakePartitionerFactory() {
  return std::make_shared<PartitionerFactory>();
}

bool BatchCutter::BeginsFile(std::string_view row, bool is_deletion, std::uint64_t file_bytes) {
  std::uint64_t skipped_bytes = 0;
  for (; next_stored_ < stored_.size() && stored_[next_stored_].first_row <= row; ++next_stored_) {
    if (stored_[next_stored_].last_row < row) skipped_bytes += stored_[next_stored_].bytes;
  }

  // Deleted history counts as a section of its own. It overlaps stored files, and the history that is added does not.
  const bool deletes_history = is_deletion && IsHistory(row);
  if (SectionOf(row) != section_ || deletes_history != deletes_history_) {
    section_ = SectionOf(row);
    deletes_history_ = deletes_history;
    is_mixed_ = true;
  }

  const std::uint64_t worthwhile_bytes = kMixedFileBytes << (files_ / kFilesPerDoubling);
  const bool begins_region = RegionPrefixOf(row) != region_;
  if (begins_region) region_ = RegionPrefixOf(row);
  const bool is_full = (is_mixed_ || begins_region) && file_bytes >= worthwhile_bytes;
  const bool begins = files_ == 0 || skipped_bytes >= worthwhile_bytes || is_full;
  if (begins) {
    ++files_;
    is_mixed_ = false;
  }
  return begins;
}

}  // namespace quorate::store
