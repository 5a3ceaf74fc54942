// InputFile reads a file or a pipe of any size in pieces. Its errors have the wording of Go's. Not thread-safe.
#pragma once

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <memory>
#include <string>

#include "base/result.h"
#include "coord/consul/records.h"

namespace quorate::cli::consul {

class InputFile {
 public:
  explicit InputFile(const std::string& path) : path_(path), file_(std::fopen(path.c_str(), "rb"), &std::fclose) {
    if (file_ == nullptr) Fail("open ");
  }

  // Returns an empty string at the end, and after an error.
  std::string ReadPiece() {
    if (!status_.ok()) return {};
    std::string piece(256 << 10, '\0');
    piece.resize(std::fread(piece.data(), 1, piece.size(), file_.get()));
    if (std::ferror(file_.get()) != 0) Fail("read ");
    return piece;
  }
  const Status& status() const { return status_; }

 private:
  void Fail(const char* action) {
    const std::string reason = coord::consul::Lower(std::strerror(errno));
    status_ = Status::InvalidArgument(action + path_ + ": " + reason);
  }

  const std::string path_;
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file_;
  Status status_;
};

}  // namespace quorate::cli::consul
