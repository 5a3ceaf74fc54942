// Classes for files that must not appear under their name until they are complete, even if several runs of a command
// overlap or are killed. The methods block and are not thread-safe.
#pragma once

#include <filesystem>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "env/posix/asio_executor.h"
#include "env/posix/posix_disk.h"

namespace quorate::cli {

// TemporaryFile creates an empty file, locks it, and removes it at the end. The lock tells other processes that the
// file is in use, and was not left behind by a process that was killed.
class TemporaryFile {
 public:
  // Returns null if another process uses `path`.
  static Result<std::unique_ptr<TemporaryFile>> Create(const std::string& path);
  static void RemoveIfAbandoned(const std::string& path);

  TemporaryFile(const TemporaryFile&) = delete;
  TemporaryFile& operator=(const TemporaryFile&) = delete;
  ~TemporaryFile();

  const std::filesystem::path& path() const { return path_; }
  bool exists() const;  // Returns false once the file was renamed, removed or replaced.

 private:
  TemporaryFile(std::filesystem::path path, int descriptor) : path_(std::move(path)), descriptor_(descriptor) {}

  const std::filesystem::path path_;
  const int descriptor_;
};

// IncomingFile writes a download to PATH.part, or to PATH.N.part if another process uses that. Commit syncs the file
// and renames it to PATH. Without a Commit, the destructor removes it.
class IncomingFile {
 public:
  explicit IncomingFile(const std::string& path) : path_(path) {}

  Status Open();
  Status Append(std::string_view bytes);
  Status Commit();
  std::string temporary_path() const { return temporary_->path(); }

 private:
  const std::filesystem::path path_;
  env::AsioExecutor executor_;
  std::unique_ptr<env::PosixDisk> disk_;
  std::unique_ptr<TemporaryFile> temporary_;
  std::unique_ptr<env::File> file_;
  std::uint64_t offset_ = 0;
};

}  // namespace quorate::cli
