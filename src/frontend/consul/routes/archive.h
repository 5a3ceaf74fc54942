// The file of /v1/snapshot: a tar in gzip with meta.json, state.bin and their SHA256SUMS, as `consul snapshot` checks
// it. Thread rule: plain functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace quorate::frontend::consul {

struct Archive {
  std::string meta, state;
};

std::string WriteArchive(const Archive& archive);
std::optional<Archive> ReadArchive(std::string_view file);  // nothing: it is damaged, or unpacks to over kBodyBytesMax

}  // namespace quorate::frontend::consul
