// All bytes of a small file that a user has named, which may be a folder or a device as well.
//
// For readers that have their own words around the reason. Thread rule: blocks.
#pragma once

#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <memory>
#include <string>

#include "base/result.h"

namespace quorate::env {

inline constexpr std::size_t kFileBytesMax = 64 << 20;

// A failure's message is the operating system's; NOT_FOUND if there is no such file, OUT_OF_RANGE beyond kFileBytesMax.
inline Result<std::string> ReadFileBytes(const std::string& path) {
  const auto errno_status = [] {
    return Status(errno == ENOENT ? StatusCode::kNotFound : StatusCode::kInvalidArgument, std::strerror(errno));
  };
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen(path.c_str(), "rb"), &std::fclose);
  if (file == nullptr) return errno_status();
  std::string bytes;
  std::array<char, 16 << 10> chunk{};
  while (const std::size_t count = std::fread(chunk.data(), 1, chunk.size(), file.get())) {
    bytes.append(chunk.data(), count);
    if (bytes.size() > kFileBytesMax) return Status(StatusCode::kOutOfRange, "it is far too long");
  }
  if (std::ferror(file.get()) != 0) return errno_status();
  return bytes;
}

}  // namespace quorate::env
