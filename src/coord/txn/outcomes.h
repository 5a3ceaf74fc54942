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

namespace quorate::coord::across {

class Outcomes {
 public:
  using Loaded = std::function<void(Status)>;

  Outcomes(Tables& tables, store::WriteBuffer& buffer);  // walks all rows, for their size

  // Whether the next entry's Find, or Forget, has all that it needs. If not, that is read. Without these they block.
  bool CanFind(const AttemptSpec& spec, const Loaded& loaded);
  bool CanForget(const Loaded& loaded);

  Result<std::optional<StoredOutcome>> Find(const AttemptSpec& spec) const;
  void Add(const AttemptSpec& spec, const StoredOutcome& outcome);  // REQUIRES that there is none
  void Forget(std::uint64_t before_ms);
  std::uint64_t oldest_ms() const { return bounds_.oldest_ms; }  // 0: there are none
  std::uint64_t bytes() const { return bytes_; }                 // of the rows

  // Between entries. Neither changes what an entry finds.
  void WhetherKnown(const AttemptSpec& spec, std::function<void(bool)> done) const;  // perhaps from inside; in doubt, true
  void Shed() const;                                                            // what the engine has leaves memory

 private:
  using Rows = std::map<std::string, Bytes>;
  struct Span {
    std::string begin;
    bool one_row = false;
  };
  struct RowName {
    std::uint64_t made_ms;  // with which the key begins: most comparisons need no more
    std::string key;
    auto operator<=>(const RowName&) const = default;
  };
  struct Recent {
    Bytes row;
    LogIndex index;
  };
  struct Read {
    LogIndex after;
    Rows rows = {};
    bool done = false;
  };

  static Status Scan(const store::EngineView& view, const Span& span, Rows* rows);
  Span Oldest() const;
  static RowName NameOf(const AttemptSpec& spec);
  bool IsCold(const RowName& name) const;
  bool WasRead() const { return read_ && read_->done && read_->after == buffer_.applied(); }
  bool IsComplete(const Rows& oldest) const;
  bool Has(Span span, const Loaded& loaded);
  Rows InEngine(const Span& span) const;
  void Set(OutcomeBounds bounds);
  void Evict(std::uint64_t keep_bytes) const;

  Tables& tables_;
  store::WriteBuffer& buffer_;
  OutcomeBounds bounds_;
  std::uint64_t bytes_ = 0;
  mutable absl::btree_map<RowName, Recent> recent_;
  mutable absl::btree_map<std::uint64_t, std::uint64_t> cold_counts_;  // Rows that are not in recent_, by second.
  mutable std::string cold_;
  mutable LogIndex evicted_at_, shed_at_;  // the engine's flushed index then
  std::shared_ptr<Read> read_;
};

}  // namespace quorate::coord::across
