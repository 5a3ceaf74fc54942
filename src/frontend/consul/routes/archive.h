// Functions that write and read the file format of /v1/snapshot: a gzipped tar file with meta.json, state.bin and
// SHA256SUMS, which `consul snapshot` verifies. They may be called on any thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace quorate::frontend::consul {

struct Archive {
  std::string meta, state;
};

std::string WriteArchive(const Archive& archive);
// Returns nullopt if the file is damaged or unpacks to more than kBodyBytesMax.
std::optional<Archive> ReadArchive(std::string_view file);

}  // namespace quorate::frontend::consul
