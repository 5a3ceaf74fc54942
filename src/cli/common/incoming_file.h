// IncomingFile writes a download to PATH.part, so that PATH never holds a partial file. Commit syncs the file and
// renames it to PATH. Without a Commit, the destructor removes it. The methods block and are not thread-safe.
#pragma once

#include <cstdio>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "env/posix/asio_executor.h"
#include "env/posix/posix_disk.h"

namespace quorate::cli {

class IncomingFile {
 public:
  explicit IncomingFile(const std::string& path) : location_(path), temp_name_(location_.name + ".part") {}
  ~IncomingFile() {
    if (file_ == nullptr) return;
    file_ = nullptr;
    if (!committed_ && !disk_->Remove(temp_name_).ok())
      std::fprintf(stderr, "could not remove the temporary file %s\n", temp_name_.c_str());
  }
  IncomingFile(const IncomingFile&) = delete;
  IncomingFile& operator=(const IncomingFile&) = delete;

  Status Open() {
    Result<std::unique_ptr<env::PosixDisk>> disk = env::PosixDisk::Open(location_.directory, executor_);
    if (!disk.ok()) return disk.status();
    disk_ = *std::move(disk);
    if (disk_->Exists(temp_name_)) RETURN_IF_ERROR(disk_->Remove(temp_name_));
    Result<std::unique_ptr<env::File>> file = disk_->Create(temp_name_);
    if (!file.ok()) return file.status();
    file_ = *std::move(file);
    return Status::Ok();
  }
  Status Append(std::string_view bytes) {
    offset_ += bytes.size();
    return file_->Write(offset_ - bytes.size(), bytes);
  }
  Status Commit() {
    RETURN_IF_ERROR(file_->Sync());
    RETURN_IF_ERROR(disk_->Rename(temp_name_, location_.name));
    committed_ = true;
    return disk_->SyncDirectory("");
  }

 private:
  // The destination path, split into the directory that is opened as a disk and the file name within it.
  struct Location {
    explicit Location(const std::string& file) {
      const std::size_t slash = file.rfind('/');
      directory = slash == std::string::npos ? "." : slash == 0 ? "/" : file.substr(0, slash);
      name = slash == std::string::npos ? file : file.substr(slash + 1);
    }
    std::string directory;
    std::string name;
  };

  const Location location_;
  const std::string temp_name_;
  env::AsioExecutor executor_;
  std::unique_ptr<env::PosixDisk> disk_;
  std::unique_ptr<env::File> file_;
  std::uint64_t offset_ = 0;
  bool committed_ = false;
};

}  // namespace quorate::cli
