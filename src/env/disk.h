// Disk: a member's files but those of its keyspace: the log, snapshots, who the members are. env/posix/posix_disk.h is
// the real one, env/memory_disk.h loses unsynced bytes at a crash.
//
// Most calls block: they are for start, recovery and background threads. Two do not. WriteAndSync is the log's hot
// path: a thread of its own writes and syncs, then `done` is posted to the disk's executor. InBackground runs whole
// pieces of work elsewhere. Thread rule: one owner per File; Disk: any thread. Paths are relative to the disk's root
// and use '/'. Errors name the file and the operating system's reason.
//
// No space left is RESOURCE_EXHAUSTED, from whichever call met it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"

namespace quorate::env {

class File {
 public:
  virtual ~File() = default;
  virtual Result<std::uint64_t> Size() const = 0;
  virtual Result<std::string> Read(std::uint64_t offset,
                                   std::uint64_t length) const = 0;       // shorter only at the end of the file
  virtual Status Write(std::uint64_t offset, std::string_view data) = 0;  // not durable before Sync
  virtual Status Sync() = 0;                                              // fdatasync
  virtual Status Truncate(std::uint64_t size) = 0;
  virtual Status Preallocate(
      std::uint64_t size) = 0;  // makes room so that later writes need no metadata; reads as zeros
  // Writes at `offset` and syncs, then calls `done` on the executor, with the data: after RESOURCE_EXHAUSTED the same
  // write may be made again, as a whole. (The sync alone must not: it would say ok without the bytes.) At most one in
  // flight per file; REQUIRES that no other call is made on this file until then.
  using Written = std::function<void(Status status, std::string data)>;
  void WriteAndSync(std::uint64_t offset, std::string data, Written done) {
    PrepareWriteAndSync(
        offset, [data = std::move(data)]() mutable { return std::move(data); }, std::move(done));
  }
  // Like WriteAndSync, but the writing thread calls `prepare` once to get the data. That call may block, and may use
  // other files. It is for work that must neither block the caller nor wake a thread of its own.
  using Prepare = std::function<std::string()>;
  virtual void PrepareWriteAndSync(std::uint64_t offset, Prepare prepare, Written done) = 0;
};

class Disk {
 public:
  virtual ~Disk() = default;
  virtual Result<std::vector<std::string>> List(
      const std::string& directory) const = 0;                                // names, sorted; NOT_FOUND if absent
  virtual Result<std::unique_ptr<File>> Open(const std::string& path) = 0;    // read and write; NOT_FOUND if absent
  virtual Result<std::unique_ptr<File>> Create(const std::string& path) = 0;  // new and empty; ALREADY_EXISTS
  // Like Create, for a large file whose WriteAndSync calls must not delay those of the log.
  virtual Result<std::unique_ptr<File>> CreateBulk(const std::string& path) { return Create(path); }
  virtual bool Exists(const std::string& path) const = 0;
  virtual Status Rename(const std::string& from,
                        const std::string& to) = 0;  // replaces `to`; durable after SyncDirectory
  virtual Status Remove(const std::string& path) = 0;
  virtual Status CreateDirectory(const std::string& path) = 0;  // ok if it exists
  virtual Status SyncDirectory(const std::string& path) = 0;
  // Runs `work`, which may call this Disk and blocks, on a thread of its own (in a simulation: as one task of the
  // executor, later), then `done` with its result on the executor. Works run one after another, in this order; those
  // that wait are done before the Disk goes. For what takes longer than a reactor may: removing or allocating
  // large files.
  virtual void InBackground(std::function<Status()> work, std::function<void(Status)> done) = 0;
  // Like InBackground, for work that only computes. It has its own thread, so it delays no file.
  virtual void Compute(std::function<Status()> work, std::function<void(Status)> done) {
    InBackground(std::move(work), std::move(done));
  }
  virtual Status Lock(
      const std::string& path) = 0;  // exclusive until this Disk is destroyed; says who when it is taken
  // Like Remove, for a large file that nobody reads any more. Its space may become free only gradually.
  virtual Status RemoveBulk(const std::string& path) { return Remove(path); }
};

}  // namespace quorate::env
