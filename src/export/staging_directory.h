// StagingDirectory holds the temporary files of an export, and its result until that is complete. It lies next to the
// target, only its owner can enter it, and the destructor removes it. The methods block. Not thread-safe.
#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/result.h"
#include "env/posix/asio_executor.h"
#include "env/posix/posix_disk.h"

namespace quorate::cli {

// StagedFile appends to a new file.
class StagedFile {
 public:
  explicit StagedFile(std::unique_ptr<env::File> file) : file_(std::move(file)) {}

  Status Append(std::string_view bytes);  // Returns CANCELLED after Ctrl-C.
  Status Close();                         // Makes the contents durable.
  std::uint64_t size() const { return written_bytes_ + buffer_.size(); }

 private:
  Status Flush();

  std::unique_ptr<env::File> file_;
  std::string buffer_;
  std::uint64_t written_bytes_ = 0;
};

class StagingDirectory {
 public:
  static constexpr char kResult[] = "result";  // The name of the file or directory that Publish moves.

  // Returns FAILED_PRECONDITION if `target` exists.
  static Result<std::unique_ptr<StagingDirectory>> Create(const std::string& target);
  StagingDirectory(const StagingDirectory&) = delete;
  StagingDirectory& operator=(const StagingDirectory&) = delete;
  ~StagingDirectory();

  std::string PathOf(const std::string& name) const { return path_ / name; }
  env::Disk& disk() { return *disk_; }
  Result<StagedFile> CreateFile(const std::string& name);

  // Durably gives the result the target's name. Fails if that name has been taken meanwhile.
  Status Publish();

 private:
  StagingDirectory(std::filesystem::path target, std::filesystem::path path)
      : target_(std::move(target)), path_(std::move(path)) {}

  const std::filesystem::path target_, path_;
  env::AsioExecutor executor_;
  std::unique_ptr<env::PosixDisk> disk_;
};

}  // namespace quorate::cli
