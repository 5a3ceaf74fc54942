// DurableFile keeps the file `durable`, which names a write that the log has made durable. Segments are filled with
// zeros before they are written, so a log whose end was zeroed looks like a shorter log. This file tells them apart.
//
// With each write N of the log, the file is overwritten in place with N - 1. The sync of N - 1 has returned by then, so
// the file never overstates, whichever of its versions survives a power cut. It may understate: it is synced only once
// a second, in the background, so that a write of the log still costs one sync.
//
// A file that is missing, torn or another member's is no evidence. A failure to write it is no failure of the log: the
// next write tries again.
//
// Thread rule: the thread of the log's executor.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"
#include "env/disk.h"
#include "env/executor.h"
#include "wal/log.h"

namespace quorate::wal {

inline constexpr std::string_view kDurableName = "durable";

// Returns the number in the directory's file, or 0 if the file is no evidence. Fails if the file cannot be read.
Result<std::uint64_t> ReadDurableNumber(env::Disk& disk, const std::string& directory, const Identity& identity);

class DurableFile {
 public:
  DurableFile(env::Disk& disk, env::Executor& executor, const std::string& directory, const Identity& identity);
  ~DurableFile() { StopSyncing(); }
  DurableFile(const DurableFile&) = delete;
  DurableFile& operator=(const DurableFile&) = delete;

  // Returns a blocking job that writes `number`, for env::File::PrepareWriteAndSync. Only one job may run at a time.
  std::function<void()> WriteJob(std::uint64_t number) const;
  // Schedules a sync in the background. Call it after a job has run.
  void SyncSoon();
  // Cancels the scheduled sync, and schedules no more.
  void StopSyncing();
  // Returns whether a job has run that no finished sync covers.
  bool needs_sync() const { return is_dirty_ || is_syncing_; }
  // Writes `number` and syncs it, at a start or after StopSyncing. Blocks. REQUIRES that no job is in flight.
  void WriteAndSyncNow(std::uint64_t number);

 private:
  class BlockingIo;

  void StartSync();

  env::Disk& disk_;
  env::Executor& executor_;
  // Jobs hold this weakly, because the directory may belong to another log by the time they run.
  std::shared_ptr<BlockingIo> io_;
  env::TimerId timer_ = 0;
  bool is_stopped_ = false;
  bool is_syncing_ = false;
  bool is_dirty_ = false;  // A job has run since the last sync began.
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace quorate::wal
