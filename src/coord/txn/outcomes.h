// Outcomes stores the result of each committed transaction in this space under its transaction id, so that a retry gets
// the same result and does not run again.
//
// The rows are in Table::kDedup, ordered by the time in their ids. They are kept for two hours, which can be too many
// for memory, so only the newest rows are cached. A new id normally sorts after all uncached ("cold") rows, and is
// recognized as new without a disk read. The class runs on the space's strand.
//
// Invariants:
// 1. Every row that is not yet flushed to the engine, or whose key is above max_cold_key_, is in memory.
// 2. An id that sorts at or before the last forgotten id is expired, regardless of any clock.
#pragma once

#include <compare>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "absl/container/btree_map.h"
#include "base/result.h"
#include "coord/tables.h"
#include "coord/txn/messages.h"

namespace quorate::coord::cross_space {

class Outcomes {
 public:
  using LoadCallback = std::function<void(Status)>;

  Outcomes(Tables& tables, store::WriteBuffer& buffer);  // Scans all rows to count them and their bytes.

  // Returns the transaction id in the key of a row. Returns nullopt for the row that holds the OutcomeBounds.
  static std::optional<std::string_view> IdOfKey(std::string_view key);
  static std::string KeyOf(std::uint64_t id_time_ms, std::string_view id);

  // These return true if Find or Forget can run for the next log entry without a disk read. Otherwise they start the
  // read, return false, and call `on_loaded` with its status. If they are skipped, Find and Forget block on the disk.
  bool CanFind(const AttemptSpec& spec, const LoadCallback& on_loaded);
  bool CanForget(const LoadCallback& on_loaded);

  // Returns the stored outcome, or nullopt if there is none. Fails if the id has expired or was used with another
  // digest.
  Result<std::optional<StoredOutcome>> Find(const AttemptSpec& spec) const;
  void Add(const AttemptSpec& spec, const StoredOutcome& outcome);  // REQUIRES that the id has no outcome yet.
  // Deletes a bounded number of the oldest rows whose id time is below `before_ms`.
  void Forget(std::uint64_t before_ms);
  std::uint64_t oldest_ms() const { return bounds_.oldest_ms; }  // The lowest id time, or 0 if there are no rows.
  std::uint64_t bytes() const { return bytes_; }                 // The total size of the rows.

  // Call the next two methods only between log entries. Neither affects the result of an entry.
  //
  // Calls `done` with false if the id is certainly new, and with true if it has an outcome, has expired or cannot be
  // read. `done` may run before CheckKnown returns.
  void CheckKnown(const AttemptSpec& spec, std::function<void(bool)> done) const;
  // Drops the rows that have been flushed to the engine from memory.
  void EvictFlushed() const;

 private:
  using Rows = std::map<std::string, Bytes>;
  struct Span {
    std::string begin;
    bool one_row = false;
  };
  struct RowKey {
    std::uint64_t id_time_ms;  // Also the start of `key`. It decides most comparisons.
    std::string key;
    auto operator<=>(const RowKey&) const = default;
  };
  struct CachedRow {
    Bytes row;
    LogIndex index;
  };
  struct Prefetch {
    LogIndex applied_index;
    Rows rows = {};
    bool done = false;
  };

  static Status Scan(const store::EngineView& view, const Span& span, Rows* rows);
  Span OldestSpan() const;
  static RowKey RowKeyOf(const AttemptSpec& spec);
  bool IsCold(const RowKey& row_key) const;
  bool IsLoaded() const { return prefetch_ && prefetch_->done && prefetch_->applied_index == buffer_.applied(); }
  bool IsComplete(const Rows& oldest) const;
  bool EnsureLoaded(Span span, const LoadCallback& on_loaded);
  Rows ReadFromEngine(const Span& span) const;
  void SetBounds(OutcomeBounds bounds);
  void Evict(std::uint64_t keep_bytes) const;

  Tables& tables_;
  store::WriteBuffer& buffer_;
  OutcomeBounds bounds_;
  std::uint64_t bytes_ = 0;
  mutable absl::btree_map<RowKey, CachedRow> recent_;
  mutable absl::btree_map<std::uint64_t, std::uint64_t> cold_counts_;  // Counts the cold rows per second of id time.
  mutable std::string max_cold_key_;
  mutable LogIndex evicted_at_, fully_evicted_at_;  // The engine's flushed index at the last such eviction.
  std::shared_ptr<Prefetch> prefetch_;
};

}  // namespace quorate::coord::cross_space
