// Moves the contents of a data directory DIR into a subfolder, in a way that survives a crash at any step.
//
// A node is rolled back if it restarts with older data than it had acknowledged (env/incarnation_tracker.h). Such a
// node must never run under its old id again. Once a majority has replaced it, it moves its data to DIR/set-back-N and
// rejoins under a new id. The file "cluster" moves first. No version of Quorate starts under the old id without that
// file, so this rename is the commit point. The next start moves the remaining files.
//
// `quorate recover` replaces the contents of DIR in a similar way. All functions block on disk I/O.
#pragma once

#include <optional>
#include <string>

#include "base/result.h"
#include "env/disk.h"

namespace quorate::server {

// Creates DIR/set-back-N, durably moves `cluster_file` into it, and returns the folder's name. Moves nothing else,
// because the log and the keyspace are still open.
Result<std::string> BeginArchive(env::Disk& disk, const std::string& cluster_file);
// Moves the remaining data files into the newest archive folder, and returns the folder's name. Returns nullopt if no
// archive was begun. REQUIRES: DIR does not contain `cluster_file`.
Result<std::optional<std::string>> FinishArchive(env::Disk& disk, const std::string& cluster_file);
// Returns true if DIR has an archive folder. If it also lacks the cluster file, the node has yet to rejoin.
bool HasArchive(const env::Disk& disk);
// Creates an archive without files. The node then joins a cluster, but never founds one.
Status CreateEmptyArchive(env::Disk& disk);
bool IsArchiveFolder(const std::string& name);
// An empty file beside data that a peer has refused as outdated. The node does not vote with that data, and a recovery
// knows that it is incomplete. The file moves into the archive with the data.
inline constexpr char kRolledBackMarker[] = "cluster.rolled-back";
// An empty file in the archive of a founder that never had a log entry. The node may found a cluster again.
inline constexpr char kUnusedMarker[] = "cluster.unused";

// `quorate recover` builds a complete data directory. The recovery is committed once that directory has the name
// kRecoveredDirectory.
inline constexpr char kRecoveryFolder[] = "recovery";
inline constexpr char kRecoveredDirectory[] = "recovery/new";
// If a recovered directory exists, moves the data files of DIR to DIR/before-recovery-N and puts the recovered files in
// their place. Returns the name of that folder, or nullopt if no recovery is pending. Resumes an interrupted call.
Result<std::optional<std::string>> FinishRecovery(env::Disk& disk);

}  // namespace quorate::server
