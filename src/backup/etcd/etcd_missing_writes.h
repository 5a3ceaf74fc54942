// What a member's own database file lacks: etcd commits its database ten times a second, or after many writes, so that
// the last ones of a killed member stand in its log (member/wal) alone. A saved snapshot, with a digest, lacks nothing.
//
// Used by server/restore/restore. Thread rule: any thread; blocks on the disk. A log that cannot be read counts as
// none.
#pragma once

#include <string>

#include "base/ids.h"

namespace quorate::server::etcd_file {

// A sentence that says what is missing from the file at `path`, whose state is that after the entry `applied`, and how
// to have it; empty: nothing.
std::string DescribeMissingWrites(const std::string& path, LogIndex applied);

}  // namespace quorate::server::etcd_file
