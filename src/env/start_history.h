// PastStarts: what the last starts of this member found in its log, by its own directory ("starts").
//
// A member that was set back writes by itself too, if only that it started. After some lonely starts its log may be as
// long as it had told the others, so what the present start found says too little: they look at the first start after
// the last life that they know (env/incarnation_tracker.h). Noted by server/ and sim/ once the log is open and before
// anybody is called; a copy of the directory has the copy's starts. Thread rule: blocking, at a start.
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
  std::uint64_t log_position = 0;  // the last write in the log
  friend bool operator==(const StartRecord&, const StartRecord&) = default;
};
using StartHistory = std::vector<StartRecord>;  // oldest first, the present one last
inline constexpr std::size_t kStartHistoryMax = 16;

// Durable when it returns. A file that is damaged counts as none.
Result<StartHistory> RecordStart(Disk& disk, const StartRecord& start);

void PutStartHistory(const StartHistory& starts, Writer* w);
StartHistory GetStartHistory(Reader* r);  // at most kPastStartsMax; the reader says whether all was well

}  // namespace quorate::env
