// Implements --wal-dir. All code finds the log at DIR/wal. To put the log on another disk, DIR/wal is made a symbolic
// link to WAL_DIR/quorate-XXXXXX/wal.
//
// Each log gets its own folder there, so etcd's files in WAL_DIR stay untouched, and an archived link
// (node/directory/data_archive.h) keeps pointing at the old log. The function blocks on disk I/O.
#pragma once

#include "base/result.h"
#include "env/disk.h"
#include "node/config/config.h"

namespace quorate::server {

// Call this with the data directory locked, before the log is opened. If no member has run on the directory yet, as
// after a restore, the log moves to config.wal_dir in one atomic step. Otherwise the log stays where it is. If the
// operator has moved the log's folder to config.wal_dir, the link is updated. A linked log is locked, because a copy of
// the data directory would share it.
Status PlaceLog(env::Disk& disk, const ServeConfig& config);

}  // namespace quorate::server
