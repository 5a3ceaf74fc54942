// The file of spaces: one part for each, which is its snapshot, perhaps the entries of its log behind that, and a
// footer that says what the space was (docs/reference/disk-format.md). Parts are made apart and put one behind the
// other.
//
// Written by server/spaces/backup, read within restore/ and by cli/. Plain functions; those with a path block.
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
  std::optional<coord::Space> space;  // none: default
  std::uint64_t parts_following = 0;
  std::uint64_t snapshot_bytes = 0;
  std::uint64_t log_bytes = 0;
  std::uint64_t offset = 0;  // in the file; not written

  std::string name() const { return space ? space->name : std::string(coord::kDefaultSpace); }
};

std::string EncodePartEntry(const consensus::Entry& entry);
std::string EncodePartFooter(const SpaceFilePart& part);

// None: it is no such file.
Result<std::vector<SpaceFilePart>> ReadSpaceFileParts(const std::string& path);
Status WalkPartLog(const std::string& path, const SpaceFilePart& part,
                   const std::function<Status(const consensus::Entry&)>& visit);

}  // namespace quorate::server
