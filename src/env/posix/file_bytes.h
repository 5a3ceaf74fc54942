// ReadFileBytes reads a small file whose path a user has supplied, and which may turn out to be a directory or a
// device. It blocks. Error messages omit the path, so that callers can add their own context.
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

// Returns NOT_FOUND if the file does not exist, OUT_OF_RANGE if it exceeds kFileBytesMax, and INVALID_ARGUMENT with the
// system's message for other errors.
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
