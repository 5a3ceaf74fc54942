// Encodes and reads the backup file format for spaces (docs/dev/disk-format.md). The file has one part per space.
// A part consists of a snapshot, optionally the log entries after it, and a footer that describes the space. Parts are
// produced independently and concatenated.
//
// The functions that take a path block on disk I/O.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "consensus/core.h"
#include "coord/space/types.h"

namespace quorate::server {

struct SpaceFilePart {
  std::optional<coord::Space> space;  // Unset for the space `default`.
  std::uint64_t parts_following = 0;
  std::uint64_t snapshot_bytes = 0;
  std::uint64_t log_bytes = 0;
  std::uint64_t offset = 0;   // The start of the part in the file. Computed, not stored.
  bool inconsistent = false;  // Set in the last part of a backup that could not pause cross-space transactions.

  std::string name() const { return space ? space->name : std::string(coord::kDefaultSpace); }
};

// Stands for a file that is one snapshot without a footer.
inline SpaceFilePart WholeFile() {
  return {std::nullopt, 0, UINT64_MAX};
}

// Replaces the last byte of a file to set SpaceFilePart::inconsistent.
inline constexpr char kInconsistentVersion = '2';

std::string EncodePartEntry(const consensus::Entry& entry);
std::string EncodePartFooter(const SpaceFilePart& part);

// Reads the footers, and returns the parts in file order. Returns no parts if the file is missing or has another
// format, and DATA_LOSS if a footer is damaged.
Result<std::vector<SpaceFilePart>> ReadSpaceFileParts(const std::string& path);
// Visits the log entries of `part` in order. Returns DATA_LOSS if an entry is damaged.
Status WalkPartLog(const std::string& path, const SpaceFilePart& part,
                   const std::function<Status(const consensus::Entry&)>& visit);

}  // namespace quorate::server
