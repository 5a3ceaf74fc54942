// Implements `quorate recover`, which turns a stopped member into a new single-member cluster after a majority has been
// lost permanently. It uses the member's keyspace and its whole log. Entries not known to be committed are applied too,
// because any of them may have been acknowledged to a client.
//
// A recovery is an in-place restore (restore.h). The new cluster's token names the superseded cluster
// (lifecycle/lineage.h). The functions block.
//
// Invariant: the old data is only read, and then moved into a subfolder (node/directory/data_archive.h). After a crash
// at any point, the directory starts as either the old member or the new one.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "backup/restore/restore_source.h"
#include "env/disk.h"

namespace quorate::server {

struct RecoverOptions {
  std::string data_dir;
  bool dry_run = false;
  std::string scratch = "/tmp";  // For the temporary files of a dry run, which does not write to `data_dir`.
  bool force = false;            // Recover even if a majority is reachable.
  bool skip_sole_voter = false;  // If the member is its cluster's only voter, succeed without changing anything.
  bool accept_loss = false;      // See rebuild_report.h.
  std::optional<Revision> bump;  // The default comes from the clock.
  // Ends the error if a majority is reachable.
  std::string majority_advice =
      "Start it, and no data is lost. Nothing was changed; use --force to abandon the old cluster anyway";
};

struct RecoverReport {
  ClusterId old_cluster;
  consensus::Protocol protocol = consensus::Protocol::kRaft;
  Member self;
  std::vector<Member> peers;
  std::vector<std::string> reachable_peers;  // The names of the peers that answered.
  bool has_majority = false;                 // This member and the reachable peers form a majority.
  RebuildReport rebuild;
  std::string log_damage;  // Where the log is damaged, even if no space needs that part.
  Status refusal;          // DATA_LOSS if nothing was recovered, or would be, because of a loss that is not accepted.
  // The outcome. Not set in a dry run.
  std::optional<RestoreReport> restored;
  std::string old_data_path;  // Where the old data was moved.
};

// Recovers the directory. A process that runs as root permanently switches to the user who owns the directory.
//
// Returns FAILED_PRECONDITION if the member is running, or if a majority is reachable and `force` is not set. The only
// member of a cluster is a majority by itself. A loss is returned as RecoverReport::refusal.
Result<RecoverReport> Recover(const RecoverOptions& options);

// Restores `old` inside `data_dir`, which `disk` has locked. FinishRecovery() then moves the result into place.
Result<RestoreReport> RestoreInPlace(env::Disk& disk, const std::string& data_dir, const SourceState& old,
                                     RestoreOptions options);

}  // namespace quorate::server
