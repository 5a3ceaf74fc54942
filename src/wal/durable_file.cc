#include "wal/durable_file.h"

#include <atomic>
#include <utility>

#include "base/log.h"
#include "base/time_units.h"
#include "wal/format.h"

namespace quorate::wal {
namespace {

constexpr std::uint64_t kDurableSyncIntervalNs = kSecond;

std::string DurablePath(const std::string& directory) {
  return directory + "/" + std::string(kDurableName);
}

}  // namespace

Result<std::uint64_t> ReadDurableNumber(env::Disk& disk, const std::string& directory, const Identity& identity) {
  constexpr std::uint64_t kNoEvidence = 0;
  const Result<std::unique_ptr<env::File>> file = disk.Open(DurablePath(directory));
  if (file.status().code() == StatusCode::kNotFound) return kNoEvidence;
  if (!file.ok()) return file.status();
  ASSIGN_OR_RETURN(const std::string content, (*file)->Read(0, kDurableRecordBytes));

  const Result<DurableRecord> record = DecodeDurableRecord(content);
  const bool is_ours = record.ok() && record->cluster == identity.cluster && record->self == identity.self;
  return is_ours ? record->number : kNoEvidence;
}

// BlockingIo makes the calls that block. One Write may run at the same time as any Sync, each on any thread.
class DurableFile::BlockingIo {
 public:
  BlockingIo(env::Disk& disk, const std::string& directory, const Identity& identity)
      : disk_(disk), directory_(directory), path_(DurablePath(directory)), identity_(identity) {}

  void Write(std::uint64_t number) { WarnOnce(TryWrite(number)); }
  void Sync() { WarnOnce(TrySync()); }

 private:
  Status TryWrite(std::uint64_t number) {
    if (file_ == nullptr) {
      Result<std::unique_ptr<env::File>> opened = disk_.Open(path_);
      if (opened.status().code() == StatusCode::kNotFound) {
        opened = disk_.Create(path_);
        is_name_unsynced_ = true;
      }
      ASSIGN_OR_RETURN(file_, std::move(opened));
    }
    return file_->Write(0, EncodeDurableRecord({identity_.cluster, identity_.self, number}));
  }

  // A File has one owner, so this opens its own.
  Status TrySync() {
    ASSIGN_OR_RETURN(const std::unique_ptr<env::File> file, disk_.Open(path_));
    RETURN_IF_ERROR(file->Sync());
    if (is_name_unsynced_) {
      RETURN_IF_ERROR(disk_.SyncDirectory(directory_));
      is_name_unsynced_ = false;
    }
    return Status::Ok();
  }

  void WarnOnce(const Status& status) {
    if (status.ok() || has_warned_.exchange(true)) return;
    LogWarn("the log cannot record its position, and tries again with its next write: " + status.message());
  }

  env::Disk& disk_;
  const std::string directory_;
  const std::string path_;
  const Identity identity_;
  std::unique_ptr<env::File> file_;  // Only Write uses it.
  std::atomic<bool> is_name_unsynced_ = false;
  std::atomic<bool> has_warned_ = false;
};

DurableFile::DurableFile(env::Disk& disk, env::Executor& executor, const std::string& directory,
                         const Identity& identity)
    : disk_(disk), executor_(executor), io_(std::make_shared<BlockingIo>(disk, directory, identity)) {}

std::function<void()> DurableFile::WriteJob(std::uint64_t number) const {
  return [weak_io = std::weak_ptr(io_), number] {
    if (const std::shared_ptr<BlockingIo> io = weak_io.lock()) io->Write(number);
  };
}

void DurableFile::SyncSoon() {
  is_dirty_ = true;
  if (timer_ != 0 || is_syncing_ || is_stopped_) return;
  timer_ = executor_.After(kDurableSyncIntervalNs, [this, alive = std::weak_ptr(alive_)] {
    if (!alive.expired()) StartSync();
  });
}

void DurableFile::StopSyncing() {
  is_stopped_ = true;
  if (timer_ != 0) executor_.Cancel(timer_);
  timer_ = 0;
}

void DurableFile::StartSync() {
  timer_ = 0;
  is_dirty_ = false;
  is_syncing_ = true;

  auto sync = [weak_io = std::weak_ptr(io_)] {
    if (const std::shared_ptr<BlockingIo> io = weak_io.lock()) io->Sync();
    return Status::Ok();
  };
  disk_.InBackground(std::move(sync), [this, alive = std::weak_ptr(alive_)](const Status&) {
    if (alive.expired()) return;
    is_syncing_ = false;
    if (is_dirty_) SyncSoon();
  });
}

void DurableFile::WriteAndSyncNow(std::uint64_t number) {
  io_->Write(number);
  io_->Sync();
}

}  // namespace quorate::wal
