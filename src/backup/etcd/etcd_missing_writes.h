// Warns that an etcd member's database file may lack the latest writes. etcd commits its database only every 100 ms or
// after many writes, so the last writes of a killed member exist only in its log (member/wal). A saved snapshot, which
// has a digest, does not have this problem.
#pragma once

#include <string>

#include "base/ids.h"

namespace quorate::server::etcd_file {

// Returns a message that says how many writes the database at `path` lacks, and how to restore them. `applied` is the
// last entry in that database. Returns an empty string if nothing is missing, and a general warning if the log cannot
// be read. Blocks on disk I/O.
std::string DescribeMissingWrites(const std::string& path, LogIndex applied);

}  // namespace quorate::server::etcd_file
