// These functions keep disk space for the next start in the file "start-reserve", so that a member starts on a full
// disk.
//
// A start replaces several small files: the log's identity, "starts", and RocksDB's manifest and options. Safety
// depends on them, so none may be skipped. Each new file is written before the old one is deleted, so a start needs
// free space for a moment but consumes almost none. A start therefore empties the reserve first, and fills it again
// once those files are written. This works any number of times while the disk stays full.
//
// The log's own reserve cannot do this job alone. A follower fills it with entries, and it comes back only as a whole.
// It is the fallback if the start reserve is too small: after an upgrade, after a failed start, or if another process
// took the space during a start.
//
// The file's content is never read, so a failure is only logged. Only RefillStartReserves does not block.
#pragma once

#include "env/disk.h"

namespace quorate::server {

// Frees the space that a start needs. Call it with the data directory locked, before the log is opened.
void ReleaseStartReserve(env::Disk& disk);
// Does the same for a log on another disk (log_location.h), which has a start reserve of its own.
void ReleaseStartReserveOfLinkedLog(env::Disk& disk);
// Grows the reserves to their full size, or as far as the free space allows. Call it as soon as RocksDB is open, before
// other writers can take the space.
void FillStartReserves(env::Disk& disk);
// Does the same in the background, where a disk that hangs stops no client. Call it periodically, because the start may
// have found too little space.
void RefillStartReserves(env::Disk& disk);

}  // namespace quorate::server
