// ChangeList collects what one log entry has changed, for the change journal (journal/journal.h). Apply only adds to
// it, so replicas that record different amounts still reach the same state. Runs on the space's strand.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "coord/origin.h"

namespace quorate::coord {

struct Command;
struct CommandOutcome;
struct Envelope;

// The kinds of objects that hold users' data.
inline constexpr char kKeyKind[] = "key", kZnodeKind[] = "znode", kConsulKeyKind[] = "consul-key";

// It must never contain a value or a secret. docs/reference/journal.md lists the kinds and the operations.
struct AppliedChange {
  std::string kind;
  std::string operation;
  std::string key = {};  // A key, a path, or the name of another object.
  std::string detail = {};
  Revision revision = 0;   // If zero, ChangeList::Finish sets it.
  std::string end = {};    // Set for a range, as in RangeRequest. See SubtreeEnd for znodes.
  std::int64_t count = 0;  // The number of keys that were deleted in the range.
  Origin origin = {};

  bool IsOfData() const;
};

// Returns the end of the range of a znode's descendants.
std::string SubtreeEnd(std::string_view path);

struct ChangeScope {
  bool all_writes = false;                 // If false, only deletions by clients and administrative changes.
  std::vector<std::string> excluded = {};  // Prefixes of data. The deletion of a whole prefix is still recorded.
};

class ChangeList {
 public:
  void Enable(ChangeScope scope);
  bool enabled() const { return enabled_; }
  bool wants_all_writes() const { return scope_.all_writes || has_reason_; }

  void Begin(const Envelope& envelope);  // Call it before a command is applied.
  // Add an ordinary write or an expiry only if wants_all_writes().
  void Add(AppliedChange&& change);
  // Call it after a command was applied. It adds the changes that are evident from the command and its outcome, and
  // fills in the origins and the revisions.
  void Finish(const Command& command, const CommandOutcome& outcome, Revision revision);
  void Clear() {
    changes_.clear();
    bytes_ = omitted_ = 0;
  }

  // The server commits a cross-space transaction with a later command, so the list remembers who prepared it.
  void AddPrepare(const std::string& transaction, const Envelope& envelope);
  Origin TakeOriginOf(const std::string& transaction);
  void ForgetTransactions() { prepared_by_.clear(); }

  // If not all changes fit, the last one has the operation "omitted", and counts those that are missing.
  const std::vector<AppliedChange>& changes() const { return changes_; }

 private:
  bool enabled_ = false;
  bool has_reason_ = false;  // See Origin::reason.
  ChangeScope scope_;
  std::vector<AppliedChange> changes_;
  std::uint64_t bytes_ = 0, omitted_ = 0;
  std::map<std::string, Origin> prepared_by_;
};

// Its methods must not block.
class ChangeObserver {
 public:
  virtual ~ChangeObserver() = default;
  virtual ChangeScope scope() const = 0;
  // The machine has reached this state from its disk or from a snapshot, and not by applying entries.
  virtual void OnStateLoaded(LogIndex applied, Revision revision) = 0;
  // Called for every entry. `wall_ns` is the leader's time, or zero if the entry is no command.
  virtual void OnApplied(LogIndex index, std::int64_t wall_ns, Revision revision, const ChangeList& changes) = 0;
};

}  // namespace quorate::coord
