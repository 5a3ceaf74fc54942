// ScratchDirectory deletes a temporary directory when it goes out of scope. The constructor deletes any leftover from
// an earlier run, but does not create the directory. Not thread-safe.
#pragma once

#include <filesystem>
#include <string>
#include <system_error>
#include <utility>

namespace quorate::server {

class ScratchDirectory {
 public:
  explicit ScratchDirectory(std::string path) : path_(std::move(path)) { Remove(); }
  ~ScratchDirectory() { Remove(); }
  ScratchDirectory(const ScratchDirectory&) = delete;
  ScratchDirectory& operator=(const ScratchDirectory&) = delete;
  const std::string& path() const { return path_; }

 private:
  void Remove() const {
    std::error_code ignored;
    std::filesystem::remove_all(path_, ignored);
  }
  const std::string path_;
};

}  // namespace quorate::server
