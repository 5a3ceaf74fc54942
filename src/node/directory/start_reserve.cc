#include "node/directory/start_reserve.h"

#include <cstdint>
#include <memory>
#include <string>

#include "base/log.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kStartReserveBytes = 2 << 20;
constexpr std::uint64_t kStartReserveBytesMin = 512 << 10;  // With less, a start also frees the log's reserve.
constexpr std::size_t kReserveBlockBytes = 4 << 10;
constexpr char kStartReserve[] = "start-reserve";
constexpr char kStartReserveOfLinkedLog[] = "wal/../start-reserve";
constexpr char kLogReserve[] = "wal/reserve";
constexpr char kLogLock[] = "wal/lock";

// Returns the number of bytes freed. The file stays, because creating it again might need space.
Result<std::uint64_t> EmptyReserve(env::Disk& disk, const std::string& path) {
  if (!disk.Exists(path)) return std::uint64_t{0};
  ASSIGN_OR_RETURN(const std::unique_ptr<env::File> file, disk.Open(path));
  Result<std::uint64_t> size = file->Size();
  RETURN_IF_ERROR(file->Truncate(0));
  RETURN_IF_ERROR(file->Sync());  // Some file systems reuse the space only after a commit.
  return size;
}

// The log creates its reserve again once there is space for it.
Status RemoveLogReserve(env::Disk& disk) {
  if (!disk.Exists(kLogReserve)) return Status::Ok();
  RETURN_IF_ERROR(disk.Lock(kLogLock));  // A copy of the data directory shares a linked log.
  LogDebug("the start reserve is too small, so this start also frees the log's reserve");
  RETURN_IF_ERROR(disk.Remove(kLogReserve));
  return disk.SyncDirectory("wal");
}

void ReleaseReserve(env::Disk& disk, const std::string& path) {
  const Result<std::uint64_t> freed = EmptyReserve(disk, path);
  if (freed.ok() && *freed >= kStartReserveBytesMin) return;
  for (const Status& status : {freed.status(), RemoveLogReserve(disk)}) {
    if (!status.ok()) LogWarn("cannot free the disk space that was reserved for this start: " + status.message());
  }
}

// Writes one block at a time, because a larger write or an allocation may get nothing if only a part of it fits.
Status FillReserve(env::Disk& disk, const std::string& path) {
  const Result<std::unique_ptr<env::File>> file = disk.Exists(path) ? disk.Open(path) : disk.Create(path);
  RETURN_IF_ERROR(file.status());
  ASSIGN_OR_RETURN(const std::uint64_t size, (*file)->Size());
  const std::string block(kReserveBlockBytes, '\0');
  for (std::uint64_t at = size; at < kStartReserveBytes; at += block.size()) RETURN_IF_ERROR((*file)->Write(at, block));
  return Status::Ok();
}

}  // namespace

void ReleaseStartReserve(env::Disk& disk) {
  ReleaseReserve(disk, kStartReserve);
}

void ReleaseStartReserveOfLinkedLog(env::Disk& disk) {
  ReleaseReserve(disk, kStartReserveOfLinkedLog);
}

void FillStartReserves(env::Disk& disk) {
  Status filled = FillReserve(disk, kStartReserve);
  // Only a folder of Quorate's has this lock. If the log is not linked, both paths name the same reserve.
  if (disk.Exists("wal/../lock")) {
    const Status linked = FillReserve(disk, kStartReserveOfLinkedLog);
    if (filled.ok()) filled = linked;
  }
  if (!filled.ok()) LogDebug("the disk space for the next start is not fully reserved: " + filled.message());
}

void RefillStartReserves(env::Disk& disk) {
  const auto fill = [&disk] {
    FillStartReserves(disk);
    return Status::Ok();
  };
  disk.InBackground(fill, [](const Status&) {});
}

}  // namespace quorate::server
