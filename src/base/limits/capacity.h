// The amounts of memory and disk space that a node keeps free, so that it can still read, delete and compact when it is
// full. docs/reference/operation.md states them for operators. Any thread.
#pragma once

#include <algorithm>
#include <cstdint>

namespace quorate {

struct MemoryUse {
  std::uint64_t limit_bytes = 0;
  std::uint64_t resident_bytes = 0;  // Without the page cache and mapped files.
  std::uint64_t used_bytes = 0;      // Also without what the allocator can hand out again.
};

struct VolumeSpace {
  std::uint64_t free_bytes = 0;
  std::uint64_t size_bytes = 0;  // Zero if unknown.
};

// A node that uses this much has no memory left for more data. The rest is for requests, flushes and snapshots.
constexpr std::uint64_t MemoryThresholdBytes(std::uint64_t limit_bytes) {
  constexpr std::uint64_t kHeadroomBytesMax = std::uint64_t{2} << 30;
  return limit_bytes - std::min(limit_bytes / 4, kHeadroomBytesMax);
}

// Bounds the entries that wait to be applied. A replica that catches up, or that waits for a snapshot, receives entries
// faster than it applies them. They must fit above the threshold, because the node may be full already.
constexpr std::uint64_t ApplyQueueBytesMax(std::uint64_t limit_bytes) {
  constexpr std::uint64_t kQueueBytesMin = 8 << 20;
  return std::max((limit_bytes - MemoryThresholdBytes(limit_bytes)) / 8, kQueueBytesMin);
}

// A node with less free space than this has none left for more data. The rest is for the log of deletions, and for
// rewriting the files that hold deleted data.
constexpr std::uint64_t DiskReserveBytes(const VolumeSpace& volume, std::uint64_t keyspace_bytes) {
  constexpr std::uint64_t kReserveBytesMax = 1 << 30;
  return std::min({2 * keyspace_bytes, volume.size_bytes / 4, kReserveBytesMax});
}

// On a tight disk, the space of deleted data is freed early, although that costs more work.
constexpr bool IsDiskTight(const VolumeSpace& volume, std::uint64_t keyspace_bytes) {
  return volume.free_bytes < 3 * DiskReserveBytes(volume, keyspace_bytes);
}

}  // namespace quorate
