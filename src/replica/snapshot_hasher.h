// SnapshotHasher computes the SHA-256 of a snapshot on the disk's compute thread. Hashing is the largest cost of a
// transfer, and would otherwise delay the requests of the group. Use it on the group's executor.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "base/bytes.h"
#include "base/lifetime_guard.h"
#include "base/sha256.h"
#include "env/disk.h"
#include "env/executor.h"

namespace quorate::replica {

class SnapshotHasher {
 public:
  // If `disk` is null, Add hashes at once.
  SnapshotHasher(env::Disk* disk, env::Executor& executor) : disk_(disk), executor_(executor) {}

  void Add(Bytes bytes);
  // Calls `then` once at most `bytes` wait to be hashed, which may be at once. Only one call may be pending.
  void WhenBacklogIsAtMost(std::uint64_t bytes, std::function<void()> then);
  std::string Digest() const;  // The backlog must be empty.

 private:
  void OnHashed(std::uint64_t bytes);

  env::Disk* const disk_;
  env::Executor& executor_;
  const std::shared_ptr<Sha256> sha_ = std::make_shared<Sha256>();
  std::uint64_t backlog_bytes_ = 0;
  std::uint64_t awaited_bytes_ = 0;
  std::function<void()> waiter_;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::replica
