// Outcomes: what committed transactions gave in this space, by their ids, so that a repeat is told the same.
//
// Owned by Participant. Thread rule: the owner's thread. Rows of kDedup, in the order in which the ids were made. Two
// hours of them fit no memory: it has the newest, and so a new id is known as new without the disk.
//
// Invariants:
//  1. Every row that is not in the engine yet, or whose key is above cold_, is in memory.
//  2. An id at or before the last that was forgotten is expired, whatever any clock says.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/result.h"
#include "coord/tables.h"
#include "coord/txn/messages.h"

namespace quorate::coord::across {

class Outcomes {
 public:
  using Loaded = std::function<void(Status)>;

  Outcomes(Tables& tables, store::WriteBuffer& buffer);

  // Whether the next entry's Find, or Forget, has all that it needs. If not, that is read. Without these they block.
  bool CanFind(const Terms& terms, const Loaded& loaded);
  bool CanForget(const Loaded& loaded) { return Has(Oldest(), loaded); }

  Result<std::optional<KeptOutcome>> Find(const Terms& terms) const;
  void Add(const Terms& terms, const KeptOutcome& outcome);  // REQUIRES that there is none
  void Forget(std::uint64_t before_ms);
  std::uint64_t oldest_ms() const { return bounds_.oldest_ms; }  // 0: there are none

 private:
  using Rows = std::map<std::string, Bytes>;
  struct Span {
    std::string begin, end;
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
  bool IsCold(const std::string& key) const;
  bool WasRead() const { return read_ && read_->done && read_->after == buffer_.applied(); }
  bool Has(Span span, const Loaded& loaded);
  Rows InEngine(const Span& span) const;
  void Set(OutcomeBounds bounds);
  void Evict();

  Tables& tables_;
  store::WriteBuffer& buffer_;
  OutcomeBounds bounds_;
  std::map<std::string, Recent> recent_;
  std::string cold_;
  LogIndex evicted_at_;  // the engine's flushed index then
  std::shared_ptr<Read> read_;
};

}  // namespace quorate::coord::across
