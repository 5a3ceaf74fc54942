// Recover: when most members are lost for good, makes a cluster of one of all that a stopped survivor has: its keyspace
// and the rest of its log, decided or not, since any of it may have been acknowledged. `quorate recover`.
//
// It is a restore (restore.h) in place, whose token names the cluster that is given up (directory/lineage.h). Blocking;
// one thread. Invariant: what the directory held is only read, and then moved aside (directory/set_aside.h); after a
// crash at any point it starts as the old member or as the new one.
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
  bool force = false;  // though a majority answers
  Revision bump = kDefaultBump;
};

struct RecoverReport {
  ClusterId old_cluster;
  consensus::Protocol protocol = consensus::Protocol::kRaft;
  Member self;
  std::vector<Member> peers;
  std::vector<std::string> reachable_peers;  // the names of some of them
  bool has_majority = false;                 // those and this one are one
  // How far its state goes.
  Revision revision = 0;
  LogIndex last_index;
  std::uint64_t term = 0;
  std::int64_t last_wall_ns = 0;            // of the last command; 0: the log has none
  std::uint64_t writes_in_last_minute = 0;  // before that one, as far as the log goes back
  std::uint64_t unusable_entries = 0;       // behind a hole in its log
  std::vector<std::string> spaces;          // of which it has a copy
  std::vector<std::string> skipped_spaces;
  // What was done, unless it was a dry run.
  std::optional<RestoreReport> restored;
  std::string old_data_path;  // what the directory held
};

// A process of root becomes the directory's owner for good.
// FAILED_PRECONDITION: the member runs, is alone, or has a majority. DATA_LOSS: it has no state that its log goes on
// from.
Result<RecoverReport> Recover(const RecoverOptions& options);

// All that a stopped member's directory has of one space; it is only read. `scratch`: a directory that outlives this.
Result<SourceSpace> ReadSpaceFromDirectory(const std::string& directory, const std::string& name,
                                           const std::string& scratch);

}  // namespace quorate::server
