// Restore: makes a data directory from a snapshot file, from the directories of an etcd, or from a snapshot and the
// kept log of an old directory, as of a revision or a moment. `quorate snapshot restore`.
//
// The new cluster has an id of its own, made from members, token and what is restored: members of the old cluster and
// of another restore cannot mix with it, and all members that restore the same thing agree. Blocking; one thread. The
// directory is made under the name DIR.part and gets its name at the end, so nothing is half done.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "backup/restore/rebuild_report.h"
#include "base/ids.h"
#include "base/result.h"
#include "node/config/config.h"

namespace quorate::server {

inline constexpr Revision kDefaultBump = 1'000'000'000;  // more writes than a cluster makes between two backups

struct RestoreReport;

struct RestoreOptions {
  std::string file;                               // the snapshot; may be empty with from_data_dirs or etcd_directories
  std::vector<std::string> from_data_dirs;        // Their logs are replayed after the snapshot; see point_in_time.h.
  std::vector<std::string> etcd_directories;      // data directories of one etcd's members, in place of a snapshot
  std::vector<std::string> etcd_wal_directories;  // where their logs are, in the same order; empty: in them
  std::string trusted_directory;                  // Of etcd_directories. Those that differ from it are not used.
  ClusterId latest_of_cluster;                    // If set, from_data_dirs are read as directory_set.h describes.
  std::optional<Revision> to_revision;
  std::optional<std::int64_t> to_wall_ns;
  // By how much the revision is raised; 0: revisions go on as they were. Nothing: that, when no client can have seen
  // what is missing (all that an etcd's members have was there to read), else as the next two fields say, else
  // kDefaultBump.
  std::optional<Revision> bump;
  // The time, if one process builds the state for all members. The default bump then comes from it
  // (host/revision_bump.h). Members that restore separately must get the same state, so they leave it 0.
  std::int64_t now_ns = 0;
  // For members that restore separately. The default bump then reaches only the time of the source, and the first
  // leader takes the revision from its clock (coord/cluster/history.h).
  bool raises_at_start = false;
  // The highest revision of a member that could be asked. If it has 15 digits or more, the default bump exceeds it.
  Revision member_revision = 0;
  bool accept_loss = false;                          // See rebuild_report.h.
  ServeConfig config;                                // the new member's; its token is only a part of the new one
  bool keeps_identity = false;                       // Uses the token, ids and voters of `config` as they are.
  std::function<void(const std::string&)> progress;  // one line for people; may be empty
  std::function<Status(const RestoreReport&)> before_commit;  // If set, runs before the directory gets its name.
};

struct RestoreReport {
  ClusterId cluster;
  ReplicaId member;
  LogIndex last;  // of the old cluster's log
  Revision old_revision = 0;
  Revision revision = 0;
  bool raises_at_start = false;  // The first leader will raise `revision` further.
  std::uint64_t rows = 0;
  std::uint64_t bytes = 0;                   // of the state
  std::vector<std::string> spaces;           // that the new cluster has
  std::vector<std::string> spaces_left_out;  // that the old one had besides
  std::vector<std::string> listed_clients;   // The users whose listed keys are valid in the new cluster.
  std::string ca_fingerprint;                // Empty unless `quorate init` has made the old cluster.
  std::uint64_t lock_holders = 0;            // Their locks stay blocked; see host/lock_placeholders.h.
  RebuildReport rebuild;                     // Empty if the source was a consistent backup.
};

// FAILED_PRECONDITION: the directory exists, or file and old directory are of different clusters. OUT_OF_RANGE: what
// was asked for is not there; the message says what is. DATA_LOSS and others: about the file.
Result<RestoreReport> Restore(const RestoreOptions& options);

// Returns the warning that an operator needs if a state gets the default bump at the time `now_ns`, if there is one.
// `revision` is the highest that the state, or anything that it replaces, is known to have reached.
std::optional<std::string> DefaultBumpWarning(std::uint64_t feature_level, Revision revision, std::int64_t now_ns);

}  // namespace quorate::server
