// These functions encode and look up the RocksDB keys under which a group's tables are stored
// (docs/dev/disk-format.md). Each key starts with the group id and an incarnation. Here an incarnation is one
// version of the group's rows: a snapshot install writes the next incarnation and then switches to it.
//
// They may be called from any thread. FindGroup and FindIncarnations block.
#pragma once

#include <rocksdb/db.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "store/engine.h"

namespace quorate::store {

inline constexpr std::string_view kAppliedKey = "applied";  // The kLocal row that holds the applied index.

// Converts the status of a RocksDB call that this thread made through GuardedFileSystem. Returns DATA_LOSS only for
// corrupt data, not for data that could not be read.
Status FromRocksStatus(const rocksdb::Status& status);

// Returns the key prefix of one incarnation of a group's rows.
std::string RowPrefix(GroupId group, std::uint64_t incarnation);
std::string RowKey(std::string_view prefix, Table table, std::string_view key);
std::string IncarnationKey(GroupId group);  // The row, under group 0, that names the current incarnation.
std::string Encode64(std::uint64_t v);      // Eight bytes, big-endian.

struct GroupState {
  std::uint64_t incarnation = 1;
  LogIndex applied;         // Zero if the group has never written.
  std::uint64_t bytes = 0;  // Approximate size on disk. FindGroup leaves it zero.
};
Result<GroupState> FindGroup(rocksdb::DB& db, GroupId group);
// Returns every (group, incarnation) pair that has rows, in ascending order.
Result<std::vector<std::pair<GroupId, std::uint64_t>>> FindIncarnations(rocksdb::DB& db);

}  // namespace quorate::store
