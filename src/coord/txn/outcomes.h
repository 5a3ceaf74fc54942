// Outcomes: what committed transactions gave in this space, by their ids, so that a repeat is told the same.
//
// Owned by Participant. Thread rule: the owner's thread. Rows of kDedup, in the order in which the ids were made. Two
// hours of them fit no memory: it has the newest, and so a new id is known as new without the disk.
//
// Invariants:
//  1. Every row that is not in the engine yet, or whose key is above cold_, is in memory.
//  2. An id at or before the last that was forgotten is expired, whatever any clock says.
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

  Outcomes(Tables& tables, store::WriteBuffer& buffer);  // walks all rows, for their size

  // Whether the next entry's Find, or Forget, has all that it needs. If not, that is read. Without these they block.
  bool CanFind(const AttemptSpec& spec, const LoadCallback& on_loaded);
  bool CanForget(const LoadCallback& on_loaded);

  Result<std::optional<StoredOutcome>> Find(const AttemptSpec& spec) const;
  void Add(const AttemptSpec& spec, const StoredOutcome& outcome);  // REQUIRES that there is none
  void Forget(std::uint64_t before_ms);
  std::uint64_t oldest_ms() const { return bounds_.oldest_ms; }  // 0: there are none
  std::uint64_t bytes() const { return bytes_; }                 // of the rows

  // Between entries. Neither changes what an entry finds.
  void CheckKnown(const AttemptSpec& spec,
                  std::function<void(bool)> done) const;  // perhaps from inside; in doubt, true
  void EvictFlushed() const;                              // what the engine has leaves memory

 private:
  using Rows = std::map<std::string, Bytes>;
  struct Span {
    std::string begin;
    bool one_row = false;
  };
  struct RowKey {
    std::uint64_t id_time_ms;  // with which the key begins: most comparisons need no more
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
  mutable absl::btree_map<std::uint64_t, std::uint64_t> cold_counts_;  // Rows that are not in recent_, by second.
  mutable std::string max_cold_key_;
  mutable LogIndex evicted_at_, fully_evicted_at_;  // the engine's flushed index then
  std::shared_ptr<Prefetch> prefetch_;
};

}  // namespace quorate::coord::cross_space
