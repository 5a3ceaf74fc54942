// RangePlanner reads one range of a keyspace, and loads no more from the disk than its result needs.
//
// It first chooses the keys from the index: it scans in the direction of the order, applies the filter, and keeps the
// best keys up to the limit. An order by key ends the scan at the limit. It then loads the values of the chosen keys
// together, so that Timeline::Load can read them in the order of the disk.
//
// The index has the version and the lease only of each key's newest record, and it has no values. If the filter or the
// order needs more, the planner loads that part of the records in batches, and keeps only those that it chooses.
//
// The planner works in steps of a few hundred keys, and holds no position in the index between them. Under a LongRead,
// the keyspace may therefore change between two steps. The histories of the keys stay, because the revision is pinned.
//
// Internal to store/, and not thread-safe. Each object serves one call.

#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "store/keyspace.h"
#include "store/timeline_state.h"

namespace quorate::store {

class RangePlanner {
 public:
  // The arguments are those of Keyspace::Range, and must outlive the planner.
  RangePlanner(const KeyspaceState& keyspace, std::string_view key, std::string_view end, const RangeOptions& options,
               ReadSet* reads);

  // Reads one key with its value. Most reads are of this kind, and they need no plan.
  static RangeResult ReadOneKey(const KeyspaceState& keyspace, std::string_view key, const RangeOptions& options,
                                ReadSet* reads);

  RangeResult Read();
  std::string ReadAhead(std::uint64_t bytes_max);  // See Keyspace::ReadAhead.

 private:
  // A key that is live at the revision of the read.
  struct Candidate {
    const KeyHistory* history = nullptr;
    Point point;
    std::uint32_t position = 0;   // In the scan.
    NewestMeta meta = {};         // The version is zero until the metadata is known.
    Bytes record = {};            // Empty until the record is needed and found.
    std::string_view value = {};  // A part of the record. It is set only to sort by it.
  };

  void ChooseKeys();
  void ScanStep();
  bool AddCandidate(const KeyHistory& history, const Point& point);
  void DecidePending();
  void Consider(Candidate&& candidate);
  bool Precedes(const Candidate& a, const Candidate& b) const;
  bool HasEnoughKeys() const;

  bool FindInMemory(Candidate* candidate, RecordPart part);
  bool Fetch(std::span<Candidate> candidates, RecordPart part);
  bool ChargeForChosen();
  std::vector<KeyValue> MakeKeyValues();
  std::int64_t Count();

  // Counts `work`, which may suspend the task. Returns false if the read must end.
  bool EndStep(std::uint64_t work);
  bool is_long_read() const { return reads_ != nullptr && reads_->long_read != nullptr; }
  bool is_over_budget() const { return options_.budget != nullptr && options_.budget->exceeded; }

  const KeyspaceState& keyspace_;
  const std::string_view key_;
  const std::string_view end_;
  const RangeOptions& options_;
  ReadSet* const reads_;
  const RecordPart part_to_choose_;
  const RecordPart part_to_return_;
  const bool scans_backwards_;
  const std::size_t chosen_max_;  // One more than the limit, to learn whether there are more.

  std::string resume_at_;  // The bound at which the next step of the scan begins. Empty before the first step.
  bool is_scan_complete_ = false;
  std::int64_t scanned_keys_ = 0;
  std::size_t deleted_entries_ = 0;  // Scanned since the last EndStep.
  std::size_t keys_in_index_ = 0;

  std::vector<Candidate> step_;     // The keys of the current step.
  std::vector<Candidate> pending_;  // Keys that cannot be decided without the disk.
  std::uint64_t pending_bytes_ = 0;
  std::vector<Candidate> chosen_;  // Once it is full, a heap with the worst key on top.
  std::uint64_t chosen_record_bytes_ = 0;
  bool is_heap_ = false;
  bool is_in_order_;  // Whether chosen_ needs no sorting.

  bool lacks_records_ = false;  // The caller must load the missing records and read again.
  bool has_ended_early_ = false;
};

}  // namespace quorate::store
