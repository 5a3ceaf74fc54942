// The amounts of memory and disk space that a node keeps free, so that it can still read, delete and compact when it is
// full. docs/reference/operation.md states them for operators. Any thread.
#pragma once

#include <algorithm>
#include <bit>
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

// Bounds one kind of buffer, such as unread responses, of which a large node may hold `bytes_max`. Each kind gets half
// of the memory above the threshold, because they are seldom full together.
constexpr std::uint64_t BufferBytesMax(std::uint64_t limit_bytes, std::uint64_t bytes_max) {
  constexpr std::uint64_t kBufferBytesMin = 8 << 20;
  return std::min(std::max(limit_bytes / 8, kBufferBytesMin), bytes_max);
}

// While memory or disk space is short, a space may grow only if it uses less than this. The largest space never may.
// The share falls to zero as the others use up the margin that lies before the reserve. It is a power of two, so that
// it seldom changes.
constexpr std::uint64_t SpaceShareBytes(std::uint64_t largest_space_bytes, std::uint64_t left_bytes,
                                        std::uint64_t margin_bytes) {
  constexpr std::uint64_t kSteps = 64;
  const std::uint64_t steps_left = margin_bytes == 0 ? 0 : kSteps * std::min(left_bytes, margin_bytes) / margin_bytes;
  return std::bit_floor(largest_space_bytes / 2 / kSteps * steps_left);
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
