// Rows of table kConsul on their way into another cluster. For restores and etcd's file. Plain functions, any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/ids.h"

namespace quorate::coord::consul {

// Clients may have seen later indexes than a backup has. So the restored state has this row, the first of its table,
// and its keys count as written at `revision`.
inline constexpr std::string_view kFloorKey = "\x01";
std::string FloorRow(Revision revision);
std::string RowWithRevision(std::string_view key, std::string_view row, Revision revision);

// For a cluster whose time begins anew, where it was `now_ns`: a timer keeps what it had left.
std::string RowWithRebasedTimer(std::string_view key, std::string_view row, std::uint64_t now_ns);

}  // namespace quorate::coord::consul
