// Functions that rewrite rows of the kConsul table for use in another cluster, when a backup is restored or exported to
// etcd's file format. They may be called on any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/ids.h"

namespace quorate::coord::consul {

// Clients may have seen higher indexes than the backup contains. A restore therefore adds FloorRow under kFloorKey, the
// first key of the table, and uses RowWithRevision to set the modify index of every entry to `revision`.
inline constexpr std::string_view kFloorKey = "\x01";
std::string FloorRow(Revision revision);
std::string RowWithRevision(std::string_view key, std::string_view row, Revision revision);

// Raises the lock index of an entry to `revision`. Each acquisition uses a revision, so no lost write had a higher one.
std::string RowWithLockIndex(std::string_view key, std::string_view row, Revision revision);

// Adapts a timer row to a cluster whose time restarts at zero, keeping the time that remained at `now_ns`. Other rows
// are returned unchanged.
std::string RowWithRebasedTimer(std::string_view key, std::string_view row, std::uint64_t now_ns);

}  // namespace quorate::coord::consul
