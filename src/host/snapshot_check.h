// Connects the reader of snapshot files, which knows nothing about tables, with store::StateVerifier. Any thread.
#pragma once

#include <memory>

#include "replica/snapshot_file.h"

namespace quorate::host {

// Returns a check that fails if a snapshot's rows do not add up to the state hash in its header.
std::unique_ptr<replica::SnapshotContentCheck> MakeStateHashCheck();

}  // namespace quorate::host
