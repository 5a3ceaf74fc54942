// The rows of RocksDB by which a group's tables are found (docs/reference/disk-format.md): its prefix, the incarnation
// in use, and what index it covers.
//
// Used by RocksEngine and RocksFiles. Thread rule: any thread; FindGroup blocks.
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

inline constexpr std::string_view kAppliedKey = "applied";  // in kLocal

// Of a call that this thread made to a RocksDB over GuardedFiles. DATA_LOSS only for what is damaged on the disk, not
// for what could not be read.
Status FromRocksStatus(const rocksdb::Status& status);

// Of one group's rows in one incarnation.
std::string RowPrefix(GroupId group, std::uint64_t incarnation);
std::string RowKey(std::string_view prefix, Table table, std::string_view key);
std::string IncarnationKey(GroupId group);  // of group 0: names the incarnation in use
std::string Encode64(std::uint64_t v);      // a number as it stands in such a row

struct GroupState {
  std::uint64_t incarnation = 1;
  LogIndex applied;         // none: it never wrote
  std::uint64_t bytes = 0;  // about, on the disk; FindGroup does not say
};
Result<GroupState> FindGroup(rocksdb::DB& db, GroupId group);
// All that have rows, each with its group, ascending.
Result<std::vector<std::pair<GroupId, std::uint64_t>>> FindIncarnations(rocksdb::DB& db);

}  // namespace quorate::store
