// FailingFileSystem is a RocksDB file system for tests that injects the errors configured in an env::DiskFaults. It
// reports each error in the same form as RocksDB's POSIX file system.
#pragma once

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include <cerrno>
#include <memory>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "env/disk_faults_testing.h"

namespace quorate::store {

class FailingFileSystem final : public rocksdb::FileSystemWrapper {
 public:
  using IOStatus = rocksdb::IOStatus;
  using Options = rocksdb::IOOptions;
  using Debug = rocksdb::IODebugContext;
  using Call = env::DiskCall;

  explicit FailingFileSystem(env::DiskFaults& faults,
                             const std::shared_ptr<rocksdb::FileSystem>& disk = rocksdb::FileSystem::Default())
      : FileSystemWrapper(disk), faults_(faults) {}
  const char* Name() const override { return "FailingFiles"; }

  IOStatus NewSequentialFile(const std::string& path, const rocksdb::FileOptions& options,
                             std::unique_ptr<rocksdb::FSSequentialFile>* out, Debug* debug) override {
    if (IOStatus injected = MaybeFail(Call::kOpen, path); !injected.ok()) return injected;
    IOStatus status = FileSystemWrapper::NewSequentialFile(path, options, out, debug);
    if (status.ok()) *out = std::make_unique<Sequential>(std::move(*out), path, *this);
    return status;
  }
  IOStatus NewRandomAccessFile(const std::string& path, const rocksdb::FileOptions& options,
                               std::unique_ptr<rocksdb::FSRandomAccessFile>* out, Debug* debug) override {
    if (IOStatus injected = MaybeFail(Call::kOpen, path); !injected.ok()) return injected;
    IOStatus status = FileSystemWrapper::NewRandomAccessFile(path, options, out, debug);
    if (status.ok()) *out = std::make_unique<Reader>(std::move(*out), path, *this);
    return status;
  }
  IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* out, Debug* debug) override {
    if (IOStatus injected = MaybeFail(Call::kCreate, path); !injected.ok()) return injected;
    IOStatus status = FileSystemWrapper::NewWritableFile(path, options, out, debug);
    if (status.ok()) *out = std::make_unique<Writable>(std::move(*out), path, *this);
    return status;
  }
  IOStatus ReopenWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                              std::unique_ptr<rocksdb::FSWritableFile>* out, Debug* debug) override {
    if (IOStatus injected = MaybeFail(Call::kOpen, path); !injected.ok()) return injected;
    IOStatus status = FileSystemWrapper::ReopenWritableFile(path, options, out, debug);
    if (status.ok()) *out = std::make_unique<Writable>(std::move(*out), path, *this);
    return status;
  }
  IOStatus NewDirectory(const std::string& path, const Options& options, std::unique_ptr<rocksdb::FSDirectory>* out,
                        Debug* debug) override {
    if (IOStatus injected = MaybeFail(Call::kOpen, path); !injected.ok()) return injected;
    IOStatus status = FileSystemWrapper::NewDirectory(path, options, out, debug);
    if (status.ok()) *out = std::make_unique<Directory>(std::move(*out), path, *this);
    return status;
  }
  IOStatus FileExists(const std::string& path, const Options& options, Debug* debug) override {
    IOStatus injected = MaybeFail(Call::kStat, path);
    if (injected.ok()) return FileSystemWrapper::FileExists(path, options, debug);
    return errno == EACCES ? IOStatus::NotFound() : injected;
  }
  IOStatus GetChildren(const std::string& path, const Options& options, std::vector<std::string>* out,
                       Debug* debug) override {
    IOStatus injected = MaybeFail(Call::kList, path);
    if (injected.ok()) return FileSystemWrapper::GetChildren(path, options, out, debug);
    return errno == EACCES ? IOStatus::NotFound() : injected;
  }
  IOStatus GetFileSize(const std::string& path, const Options& options, std::uint64_t* out, Debug* debug) override {
    IOStatus injected = MaybeFail(Call::kStat, path);
    return injected.ok() ? FileSystemWrapper::GetFileSize(path, options, out, debug) : injected;
  }
  IOStatus CreateDirIfMissing(const std::string& path, const Options& options, Debug* debug) override {
    IOStatus injected = MaybeFail(Call::kCreate, path);
    return injected.ok() ? FileSystemWrapper::CreateDirIfMissing(path, options, debug) : injected;
  }
  IOStatus DeleteFile(const std::string& path, const Options& options, Debug* debug) override {
    IOStatus injected = MaybeFail(Call::kRemove, path);
    return injected.ok() ? FileSystemWrapper::DeleteFile(path, options, debug) : injected;
  }
  IOStatus RenameFile(const std::string& from, const std::string& to, const Options& options, Debug* debug) override {
    IOStatus injected = MaybeFail(Call::kRename, to);
    return injected.ok() ? FileSystemWrapper::RenameFile(from, to, options, debug) : injected;
  }
  IOStatus LinkFile(const std::string& from, const std::string& to, const Options& options, Debug* debug) override {
    IOStatus injected = MaybeFail(Call::kLink, to);
    return injected.ok() ? FileSystemWrapper::LinkFile(from, to, options, debug) : injected;
  }
  IOStatus LockFile(const std::string& path, const Options& options, rocksdb::FileLock** out, Debug* debug) override {
    IOStatus injected = MaybeFail(Call::kLock, path);
    return injected.ok() ? FileSystemWrapper::LockFile(path, options, out, debug) : injected;
  }

 private:
  class Sequential final : public rocksdb::FSSequentialFileOwnerWrapper {
   public:
    Sequential(std::unique_ptr<rocksdb::FSSequentialFile> file, std::string path, FailingFileSystem& files)
        : FSSequentialFileOwnerWrapper(std::move(file)), path_(std::move(path)), files_(files) {}
    IOStatus Read(std::size_t n, const Options& options, rocksdb::Slice* result, char* scratch, Debug* debug) override {
      IOStatus injected = files_.MaybeFail(Call::kRead, path_);
      return injected.ok() ? FSSequentialFileOwnerWrapper::Read(n, options, result, scratch, debug) : injected;
    }

   private:
    const std::string path_;
    FailingFileSystem& files_;
  };

  class Reader final : public rocksdb::FSRandomAccessFileOwnerWrapper {
   public:
    Reader(std::unique_ptr<rocksdb::FSRandomAccessFile> file, std::string path, FailingFileSystem& files)
        : FSRandomAccessFileOwnerWrapper(std::move(file)), path_(std::move(path)), files_(files) {}
    IOStatus Read(std::uint64_t offset, std::size_t n, const Options& options, rocksdb::Slice* result, char* scratch,
                  Debug* debug) const override {
      IOStatus injected = files_.MaybeFail(Call::kRead, path_);
      return injected.ok() ? FSRandomAccessFileOwnerWrapper::Read(offset, n, options, result, scratch, debug)
                           : injected;
    }
    IOStatus MultiRead(rocksdb::FSReadRequest* requests, std::size_t count, const Options& options,
                       Debug* debug) override {
      IOStatus injected = files_.MaybeFail(Call::kRead, path_);
      if (injected.ok()) return FSRandomAccessFileOwnerWrapper::MultiRead(requests, count, options, debug);
      for (std::size_t i = 0; i < count; ++i) requests[i].status = injected;
      return injected;
    }

   private:
    const std::string path_;
    FailingFileSystem& files_;
  };

  // A failed call may still have an effect: a failed write writes half of its data, and a failed sync completes.
  class Writable final : public rocksdb::FSWritableFileOwnerWrapper {
   public:
    Writable(std::unique_ptr<rocksdb::FSWritableFile> file, std::string path, FailingFileSystem& files)
        : FSWritableFileOwnerWrapper(std::move(file)), path_(std::move(path)), files_(files) {}
    IOStatus Append(const rocksdb::Slice& data, const Options& options, Debug* debug) override {
      IOStatus injected = files_.MaybeFail(Call::kWrite, path_);
      if (injected.ok()) return FSWritableFileOwnerWrapper::Append(data, options, debug);
      const rocksdb::Slice half(data.data(), data.size() / 2);
      FSWritableFileOwnerWrapper::Append(half, options, debug).PermitUncheckedError();
      return injected;
    }
    IOStatus Append(const rocksdb::Slice& data, const Options& options, const rocksdb::DataVerificationInfo&,
                    Debug* debug) override {
      return Append(data, options, debug);
    }
    IOStatus Truncate(std::uint64_t size, const Options& options, Debug* debug) override {
      IOStatus injected = files_.MaybeFail(Call::kTruncate, path_);
      return injected.ok() ? FSWritableFileOwnerWrapper::Truncate(size, options, debug) : injected;
    }
    IOStatus Allocate(std::uint64_t offset, std::uint64_t size, const Options& options, Debug* debug) override {
      IOStatus injected = files_.MaybeFail(Call::kAllocate, path_);
      return injected.ok() ? FSWritableFileOwnerWrapper::Allocate(offset, size, options, debug) : injected;
    }
    IOStatus Sync(const Options& options, Debug* debug) override {
      IOStatus synced = FSWritableFileOwnerWrapper::Sync(options, debug);
      IOStatus injected = files_.MaybeFail(Call::kSync, path_);
      return injected.ok() ? synced : injected;
    }
    IOStatus RangeSync(std::uint64_t offset, std::uint64_t length, const Options& options, Debug* debug) override {
      IOStatus injected = files_.MaybeFail(Call::kSync, path_);
      return injected.ok() ? FSWritableFileOwnerWrapper::RangeSync(offset, length, options, debug) : injected;
    }
    IOStatus Fsync(const Options& options, Debug* debug) override {
      IOStatus synced = FSWritableFileOwnerWrapper::Fsync(options, debug);
      IOStatus injected = files_.MaybeFail(Call::kSync, path_);
      return injected.ok() ? synced : injected;
    }

   private:
    const std::string path_;
    FailingFileSystem& files_;
  };

  class Directory final : public rocksdb::FSDirectoryWrapper {
   public:
    Directory(std::unique_ptr<rocksdb::FSDirectory> directory, std::string path, FailingFileSystem& files)
        : FSDirectoryWrapper(std::move(directory)), path_(std::move(path)), files_(files) {}
    IOStatus Fsync(const Options& options, Debug* debug) override {
      IOStatus injected = files_.MaybeFail(Call::kSyncDirectory, path_);
      return injected.ok() ? FSDirectoryWrapper::Fsync(options, debug) : injected;
    }
    IOStatus FsyncWithDirOptions(const Options& options, Debug* debug, const rocksdb::DirFsyncOptions& what) override {
      IOStatus injected = files_.MaybeFail(Call::kSyncDirectory, path_);
      return injected.ok() ? FSDirectoryWrapper::FsyncWithDirOptions(options, debug, what) : injected;
    }

   private:
    const std::string path_;
    FailingFileSystem& files_;
  };

  IOStatus MaybeFail(Call call, const std::string& path) const {
    const int error = faults_.NextError(call, path);
    return error == 0 ? IOStatus::OK() : Failure(path, error);
  }
  // Mirrors the statuses of RocksDB's env/io_posix.cc, and sets errno.
  static IOStatus Failure(const std::string& path, int error) {
    const std::string text = std::generic_category().message(error);
    IOStatus status = error == ESTALE ? IOStatus::IOError(IOStatus::kStaleFile) : IOStatus::IOError(path, text);
    if (error == ENOSPC) {
      status = IOStatus::NoSpace(path, text);
      status.SetRetryable(true);
    }
    errno = error;
    return status;
  }

  env::DiskFaults& faults_;
};

}  // namespace quorate::store
