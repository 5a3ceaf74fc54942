// Rules decides what a plan does with one key. It looks at the key's state in the source, its present state, and what
// the journal has recorded in between. docs/reference/undo.md states the rules for users. The methods make no calls.
#pragma once

#include <optional>
#include <string>

#include "undo/data_model.h"
#include "undo/options.h"
#include "undo/recorded_changes.h"

namespace quorate::cli::undo {

// How a plan's source relates to the state that the user wants back. A folder has no revisions, and leaves all zero.
struct Source {
  Revision revision = 0;
  Revision target = 0;        // The revision to go back to. It is higher than `revision` if the backup is older.
  bool has_all_keys = false;  // A key that the source lacks did not exist at the point that the user has named.
};

struct Verdict {
  Decision decision = Decision::kRestore;
  std::optional<Decision> remark = {};  // The key is also listed under this decision.
  std::string warning = {};
};

class Rules {
 public:
  Rules(const Options& options, const Source& source, const RecordedChanges* journal)
      : options_(options), source_(source), journal_(journal) {}

  // Returns nullopt if there is nothing to undo. It may change `then`, so that what is right already stays.
  // REQUIRES `then` or `now`.
  std::optional<Verdict> Decide(std::optional<Item>* then, const std::optional<Item>& now) const;
  // For a key that the journal names, and that neither the source nor the store has.
  std::optional<Decision> DecideAboutUnknownKey(const std::string& key) const;
  // Others go on creating keys while one caller deletes them. If the selected caller has deleted `key` last, and is not
  // known to have written it, this returns the revision of that deletion.
  std::optional<Revision> DeletionOfAnothersKey(const std::string& key) const;
  bool IsSelected(const RecordedChange& change) const;

 private:
  // The recorded changes of a key, up to the target and after it.
  struct History {
    RecordedChangeList before, after;
  };

  History HistoryOf(const std::string& key) const;
  Verdict DecideAboutDeletedKey(const Item& then, const History& history) const;
  std::optional<Verdict> DecideAboutLivingKey(std::optional<Item>* then, const Item& now, const History& history) const;
  void KeepWhatPrecedesTheTarget(Item* then, const Item& now, const History& history) const;
  std::optional<Decision> WhyNotSelected(const Item& now, const History& history) const;
  bool knows_all_deletions() const { return journal_ != nullptr && journal_->HasAllDeletionsAfter(source_.target); }

  const Options& options_;
  const Source source_;
  const RecordedChanges* const journal_;
};

}  // namespace quorate::cli::undo
