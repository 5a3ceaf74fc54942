// SourceState is the state that a restore builds a new member from. It may come from a snapshot file, from etcd's data
// directories or from a recovery. The functions block, and the types are not thread-safe.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "backup/restore/replay_machine.h"
#include "backup/restore/restore.h"
#include "backup/restore/space_file.h"
#include "base/result.h"
#include "coord/cluster/history.h"
#include "host/lock_placeholders.h"
#include "replica/snapshot_file.h"

namespace quorate::server {

using Visit = ReplayMachine::Visit;

struct SourceState;
struct SourceSpace {
  coord::Space row;
  std::function<Result<SourceState>()> open;  // Loads the state. Keep only one space open at a time.
};

struct SourceState {
  replica::SnapshotHeader header;
  std::function<Status(const Visit&)> walk;  // Visits all rows in order. May be called repeatedly.
  bool is_complete = false;                  // No client of the old cluster can have seen a later state.
  std::vector<SourceSpace> spaces;
  std::vector<replica::SnapshotRow> member_rows;          // If empty, the first leader fills the member table.
  std::function<void(replica::SnapshotRow*)> adjust_row;  // If set, may change the values of the small tables.
  std::string title = "the snapshot";                     // Names the state in progress lines.
  std::uint64_t row_bytes = 0;                            // The size of all keys and values, or 0 if it is unknown.
  std::uint64_t spaces_hash = 0;     // Tells apart sources that have the same header and other states of their spaces.
  std::uint64_t start_delay_ns = 0;  // How long the restored state's clock may run before clients are served.
  std::optional<coord::RestoreMark> mark;  // Set by PrepareBump if the first leader is to raise the revision.
  // The lock holders whose sessions `finish` has ended. If it is empty, the holders are read from the rows.
  std::optional<host::LockPlaceholders> ended_holders;
  // If set, makes the last changes, which must know the bump. It updates `header` and `walk`, without adding the bump.
  std::function<Status(Revision bump, SourceState*)> finish;
  // If set, `walk` reads this machine, and RestoreFrom takes its keyspace instead of writing a snapshot file.
  std::shared_ptr<ReplayMachine> expendable_machine;

  // Calls `walk`, and shows its progress under a verb such as "Loading".
  Status WalkWithProgress(const std::string& verb, const Visit& visit) const;
};

// kDuringWalk saves a pass over a large file. The caller must discard its work unless a whole walk has succeeded.
enum class FileCheck : std::uint8_t { kFirst, kDuringWalk };

// Reads and verifies options.file. For a file with several spaces, returns the first one, with the others in `spaces`.
Result<SourceState> FromFile(const RestoreOptions& options, FileCheck check = FileCheck::kFirst);
// Reads one part of a file of spaces. If the part has log entries, they are replayed in the directory `scratch`, which
// is removed when the result is destroyed.
Result<SourceState> FromPart(const std::string& path, const SpaceFilePart& part, const std::string& scratch,
                             FileCheck check = FileCheck::kFirst);
// Chooses the bump as `options` say, gets `state` ready for WriteRestored, and returns the bump. The default bump also
// covers the revisions up to `replaced_revision`.
Result<Revision> PrepareBump(const RestoreOptions& options, SourceState* state, Revision replaced_revision = 0);
// Reports the DefaultBumpWarning() of a bump from the clock to `options.progress`, or else to the log.
void WarnAboutBump(const RestoreOptions& options, const SourceState& state, Revision replaced_revision = 0);
// Transforms the rows of `old` as restore_rows.h describes, and passes the resulting snapshot file to `write` in
// pieces. `header` must hold the old revision and hash, which this function adjusts. Returns the number of rows.
Result<std::uint64_t> WriteRestored(const SourceState& old, replica::SnapshotHeader header, Revision bump,
                                    const std::vector<replica::SnapshotRow>& spaces,
                                    const std::function<Status(std::string_view)>& write);
// Creates options.config.data_dir from `old`, atomically.
Result<RestoreReport> RestoreFrom(const SourceState& old, const RestoreOptions& options);

}  // namespace quorate::server
