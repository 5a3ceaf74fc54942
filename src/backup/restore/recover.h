// Implements `quorate recover`, which turns a stopped member into a new single-member cluster after a majority has been
// lost permanently. It uses the member's keyspace and its whole log. Entries not known to be committed are applied too,
// because any of them may have been acknowledged to a client.
//
// A recovery is an in-place restore (restore.h). The new cluster's token names the superseded cluster
// (node/directory/lineage.h). The functions block.
//
// Invariant: the old data is only read, and then moved into a subfolder (node/directory/data_archive.h). After a crash
// at any point, the directory starts as either the old member or the new one.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "backup/restore/restore_source.h"

namespace quorate::server {

struct RecoverOptions {
  std::string data_dir;
  bool dry_run = false;
  bool force = false;            // Recover even if a majority is reachable.
  bool skip_sole_voter = false;  // If the member is its cluster's only voter, succeed without changing anything.
  Revision bump = kDefaultBump;
};

struct RecoverReport {
  ClusterId old_cluster;
  consensus::Protocol protocol = consensus::Protocol::kRaft;
  Member self;
  std::vector<Member> peers;
  std::vector<std::string> reachable_peers;  // The names of the peers that answered.
  bool has_majority = false;                 // This member and the reachable peers form a majority.
  // The position of the recovered state.
  Revision revision = 0;
  LogIndex last_index;
  std::uint64_t term = 0;
  std::int64_t last_wall_ns = 0;            // The time of the last command. Zero if the log has none.
  std::uint64_t writes_in_last_minute = 0;  // In the minute before that command, as far as the log reaches.
  std::uint64_t unusable_entries = 0;       // Entries after a gap in the log.
  std::string log_damage;                   // Not empty if the replay ended at damage in the log.
  std::vector<std::string> spaces;          // The spaces with a usable replica on this member.
  std::vector<std::string> skipped_spaces;
  // The outcome. Not set in a dry run.
  std::optional<RestoreReport> restored;
  std::string old_data_path;  // Where the old data was moved.
};

// Recovers the directory. A process that runs as root permanently switches to the user who owns the directory.
//
// Returns FAILED_PRECONDITION if the member is running, or if a majority is reachable and `force` is not set. The only
// member of a cluster is a majority by itself. Returns DATA_LOSS if the directory has no state that its log continues
// from.
Result<RecoverReport> Recover(const RecoverOptions& options);

// Reads the latest state of the space `name` from the directory of a stopped member, without changing the directory.
// `scratch` is a working directory that must outlive the result. Returns NOT_FOUND if there is no usable replica.
Result<SourceSpace> ReadSpaceFromDirectory(const std::string& directory, const std::string& name,
                                           const std::string& scratch);

}  // namespace quorate::server
