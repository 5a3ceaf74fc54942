// The part of Transaction that restores a snapshot that is too large for one command.
//
// The snapshot is replicated in parts, which are stored as notes that no client sees. One last command replaces the
// state with their contents, so a restore takes effect completely or not at all. If the upload fails, the member that
// received it discards the parts. If that member dies, a timer does. A restore that has lost a part, to the timer or to
// a concurrent restore, fails.
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/hex.h"
#include "base/time_units.h"
#include "coord/consul/transaction.h"

namespace quorate::coord::consul {

Status Transaction::RunSpecificVerb(Verb verb, Note note) {
  constexpr std::uint64_t kAbandonedAfterNs = 5 * kMinute;
  if (level_ < kStagedRestoreLevel || verb < Verb::kStage || verb > Verb::kDiscard) return NoSuchOperation();
  const std::string prefix = kStagedNotePrefix + KeyOf(note) + "/";
  SetTimer(TimerKind::kStagedRestore, KeyOf(note), verb == Verb::kStage ? kAbandonedAfterNs : 0);
  if (verb == Verb::kStage) {
    store_.Put(Note{prefix + Hex(note.create_index, 16), std::move(note.text)});
    return {};
  }
  const std::vector<const Note*> parts = ToVector(store_.All<Note>(prefix));
  for (const Note* part : parts) store_.Erase<Note>(part->id);
  if (verb == Verb::kDiscard) return {};
  if (parts.size() != note.create_index)
    return Status::FailedPrecondition(
        "quorate: nothing was restored: the upload stalled, or another restore ended first");
  RETURN_IF_ERROR(Run(Op(Verb::kClear, TopicMark())));
  for (const Note* part : parts) {
    const std::optional<Operations> imports = DecodeOperations({part->text});
    if (!imports) return NoSuchOperation();
    for (const Operation& item : *imports) RETURN_IF_ERROR(item.verb == Verb::kImport ? Run(item) : NoSuchOperation());
  }
  return {};
}

}  // namespace quorate::coord::consul
