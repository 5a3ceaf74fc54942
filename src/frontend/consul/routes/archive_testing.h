// Writes and reads a whole snapshot file. Tests only. Any thread.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "frontend/consul/routes/archive.h"

namespace quorate::frontend::consul {

struct Archive {
  std::string meta, state;
};

inline std::string WriteArchive(const Archive& archive) {
  return ArchiveWriter(archive.meta, archive.state.size()).Add(archive.state);
}

inline std::optional<Archive> ReadArchive(std::string_view file, std::size_t piece_bytes = 777) {
  ArchiveReader reader;
  std::string state;
  while (!reader.verified()) {
    if (reader.needs_input()) {
      const std::string_view piece = file.substr(0, piece_bytes);
      reader.Feed(std::string(piece));
      file.remove_prefix(piece.size());
    }
    const Result<std::string> more = reader.Read();
    if (!more.ok()) return std::nullopt;
    state += *more;
  }
  return Archive{reader.meta(), state};
}

}  // namespace quorate::frontend::consul
