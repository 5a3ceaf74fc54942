// StartHistory lists the log position that each recent start of this node found. It is stored in the file "starts" in
// the data directory, so an older copy of the directory has an older history.
//
// A rolled-back node still writes to its log, at least once per start. After several isolated restarts, its log may
// again reach the position that it had reported, so the latest start alone cannot reveal the rollback. Peers therefore
// check the first start after the last incarnation they know (env/incarnation_tracker.h).
#pragma once

#include <cstdint>
#include <vector>

#include "base/codec.h"
#include "base/ids.h"
#include "base/result.h"
#include "env/disk.h"

namespace quorate::env {

struct StartRecord {
  Incarnation incarnation;
  std::uint64_t log_position = 0;  // The number of the last write in the log at startup.
  friend bool operator==(const StartRecord&, const StartRecord&) = default;
};
using StartHistory = std::vector<StartRecord>;  // Oldest first. The current start is last.
inline constexpr std::size_t kStartHistoryMax = 16;

// Durably appends `start` to the file and returns the new history. A damaged file is treated as empty. Blocks. Call it
// after opening the log and before connecting to any peer.
Result<StartHistory> RecordStart(Disk& disk, const StartRecord& start);

void PutStartHistory(const StartHistory& starts, Writer* w);
StartHistory GetStartHistory(Reader* r);  // Reads at most kStartHistoryMax records. Check `r` for errors.

}  // namespace quorate::env
