// The files through which `consul prepare` hands its member to `consul agent` in a server's data directory
// (docs/dev/design/013-consul-servers.md). The functions block. Any thread.
#pragma once

#include <sys/types.h>

#include <memory>
#include <optional>
#include <string>

#include "base/result.h"
#include "env/disk.h"

namespace quorate::cli::consul {

inline constexpr char kPreparedFolder[] = "prepared";     // It is worthless unless `consul prepare` is running.
inline constexpr char kPreparingLock[] = "prepare.lock";  // Held by `consul prepare`.
inline constexpr char kWaitingLock[] = "waiting.lock";    // Held by a `consul agent` that waits for it.

// A lock that other processes can test without taking it. It ends with its object, or its process.
class PresenceLock {
 public:
  static Result<std::unique_ptr<PresenceLock>> Acquire(const std::string& path);
  static bool IsHeld(const std::string& path);

  PresenceLock(const PresenceLock&) = delete;
  PresenceLock& operator=(const PresenceLock&) = delete;
  ~PresenceLock();

 private:
  explicit PresenceLock(int descriptor) : descriptor_(descriptor) {}

  const int descriptor_;
};

// Returns the process of the Consul server that uses `data_dir`, if this process can see it.
std::optional<pid_t> FindConsulServer(const std::string& data_dir);

// Commits this host to the prepared member. `disk` is the data directory.
Status CommitHandOver(env::Disk& disk);
bool IsHandOverPending(const env::Disk& disk);
// After a commit, locks Consul out and puts the member's files in place. Resumes an interrupted call.
Status FinishHandOver(env::Disk& disk, const std::string& data_dir);
// For a server that has missed the switch. It locks Consul out, and makes the server join without data.
Status AbandonConsulsData(env::Disk& disk, const std::string& data_dir);

}  // namespace quorate::cli::consul
