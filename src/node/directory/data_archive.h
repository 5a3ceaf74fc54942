// Setting aside: what a member that was set back does with its data directory before it returns under a new id.
//
// The others told it that it has forgotten what it promised (env/incarnation_tracker.h). All that DIR holds goes to
// DIR/set-back-N, "cluster" first: without that file no build starts under the old id any more, so its move is the
// durable mark. A start that finds it moved goes on where the last one was interrupted, and joins anew.
//
// Called by Node when it is told, by a recovery, and by DataDirectory at start. Thread rule: blocking.
#pragma once

#include <optional>
#include <string>

#include "base/result.h"
#include "env/disk.h"

namespace quorate::server {

// Marks it; the name of the folder. Nothing else is moved: the log and the keyspace are still open.
Result<std::string> BeginArchive(env::Disk& disk, const std::string& cluster_file);
// REQUIRES that DIR has no file "cluster". Empty: it never was set back. Otherwise the rest is moved, and the folder's
// name is the answer.
Result<std::optional<std::string>> FinishArchive(env::Disk& disk, const std::string& cluster_file);

// `quorate recover` makes a whole data directory under this name, which is its durable mark.
inline constexpr char kRecoveryFolder[] = "recovery";
inline constexpr char kRecoveredDirectory[] = "recovery/new";
// If there is one, its content takes the place of DIR's, which goes to DIR/before-recovery-N: that name is the answer.
// Goes on where an earlier call was interrupted.
Result<std::optional<std::string>> FinishRecovery(env::Disk& disk);

}  // namespace quorate::server
