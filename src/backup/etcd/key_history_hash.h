// Computes the hash that etcd's HashKV returns, from a database file of etcd's format. The function blocks, and holds
// the name of every key in memory.
#pragma once

#include <cstdint>

#include "backup/etcd/reader.h"
#include "base/ids.h"
#include "base/result.h"

namespace quorate::server::etcd_file {

struct KeyHistoryHash {
  std::uint32_t hash = 0;
  Revision revision = 0;
  Revision compact_revision = -1;  // As in etcd, -1 means that the history was never compacted.
};

// Hashes the history up to `revision`, or all of it if `revision` is 0. Returns etcd's errors for a compacted or future
// revision.
Result<KeyHistoryHash> HashKeyHistory(EtcdFileReader& file, Revision revision);

}  // namespace quorate::server::etcd_file
