// Setting aside: what a member that was set back does with its data directory before it returns under a new id.
//
// The others told it that it has forgotten what it promised (env/peer_memory.h). All that DIR holds goes to
// DIR/set-back-N, "cluster" first: without that file no build starts under the old id any more, so its move is the
// durable mark. A start that finds it moved goes on where the last one was interrupted, and joins anew.
//
// Called by Node when it is told, and by DataDirectory at start. Thread rule: blocking.
#pragma once

#include <optional>
#include <string>

#include "base/result.h"
#include "env/disk.h"

namespace quorate::server {

// Marks it; the name of the folder. Nothing else is moved: the log and the keyspace are still open.
Result<std::string> BeginSetAside(env::Disk& disk, const std::string& cluster_file);
// REQUIRES that DIR has no file "cluster". Empty: it never was set back. Otherwise the rest is moved, and the folder's
// name is the answer.
Result<std::optional<std::string>> FinishSetAside(env::Disk& disk, const std::string& cluster_file);

}  // namespace quorate::server
