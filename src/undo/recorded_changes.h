// RecordedChanges holds what the journal knows about the keys of an undo: who changed which of them, and at which
// revision. A plan consults it to select changes, and to find out what its source cannot bring back.
//
// The journal records the deletion of a range with the number of keys, but without their names. So the class also
// counts the keys in each range that the plan has met. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/result.h"
#include "client/etcd_client.h"
#include "undo/options.h"

namespace quorate::cli::undo {

struct RecordedChange {
  enum class Type : std::uint8_t { kCreate, kPut, kSetAcl, kDelete };

  Type type = Type::kPut;
  Revision revision = 0;
  std::string caller;
  std::string key, end;    // `end` is set for a range, and for a znode's subtree.
  std::int64_t count = 0;  // The number of keys in the range.
  bool ends_session = false;
  bool is_by_undo = false;
};
using RecordedChangeList = std::vector<const RecordedChange*>;

// Returns those of one key's `changes` that are known to have deleted it. A range may have found the key gone already.
// `existed` says whether it existed before the first change.
RecordedChangeList CertainDeletions(const RecordedChangeList& changes, bool existed);

class RecordedChanges {
 public:
  // Reads the changes from revision `first` on. Fails if the server has no journal, or the caller is not root.
  static Result<RecordedChanges> Read(client::EtcdClient& client, const Options& options, Revision first);

  const std::vector<RecordedChange>& all() const { return changes_; }  // Oldest first.
  RecordedChangeList Of(const std::string& key) const;                 // Oldest first.
  // Both return false if some of the revisions after `revision` were not recorded that fully.
  bool HasAllDeletionsAfter(Revision revision) const { return revision >= deletions_complete_after_; }
  bool HasAllWritesAfter(Revision revision) const { return revision >= writes_complete_after_; }

  // Call it once for each key that exists in the source, which is of revision `since`, or now.
  void Meet(const std::string& key, bool is_in_source, Revision since);
  // Meets the keys that only the journal names, and returns them. Call it after all others.
  std::vector<std::string> MeetRemainingKeys(Revision since);
  std::int64_t CountMet(const RecordedChange& range) const;  // The keys that the range is known to have deleted.

 private:
  void BuildIndexes();
  std::string FirstKeyOf(const RecordedChange& range) const;

  bool has_znodes_ = false;
  std::vector<RecordedChange> changes_;
  std::map<std::string, std::vector<std::size_t>> by_key_;
  // For the keys from one boundary of a range up to the next, the ranges that contain them. By first key.
  std::map<std::string, std::vector<std::size_t>> segments_;
  std::map<const RecordedChange*, std::int64_t> keys_met_;  // By range.
  std::set<std::string> met_;                               // Of the keys in by_key_.
  Revision deletions_complete_after_ = 0, writes_complete_after_ = 0;
};

// The bounds that the journal gives for the revision at the start of a millisecond.
struct RevisionBounds {
  Revision lowest = 0, highest = kNoEnd;
};
Result<RevisionBounds> RevisionBoundsAt(client::EtcdClient& client, std::int64_t wall_ms);

}  // namespace quorate::cli::undo
