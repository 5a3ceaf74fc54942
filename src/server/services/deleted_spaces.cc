#include "server/services/deleted_spaces.h"

#include <algorithm>
#include <optional>
#include <sstream>
#include <utility>

#include "base/log.h"
#include "base/time_units.h"

namespace quorate::server {
namespace {

constexpr char kDeletedFolder[] = "deleted";
constexpr std::uint64_t kRetentionMs = 86'400'000;
constexpr std::uint64_t kPruneIntervalNs = 600 * kSecond;
constexpr std::uint64_t kDeletedChunkBytes = 256 << 10;

std::string DeletedPath(const std::string& name) {
  return std::string(kDeletedFolder) + "/" + name;
}

std::string DeletedFileName(const v1::BackupPart& part) {
  return part.name() + "." + std::to_string(part.deleted_unix_ms()) + "." + std::to_string(part.space_id()) + "." +
         std::to_string(part.last_index()) + ".snap";
}

std::string UnfinishedPath(GroupId group) {
  return DeletedPath(std::to_string(group.value) + ".part");
}

std::optional<v1::BackupPart> ParseDeletedFileName(const std::string& file) {
  std::string fields = file;
  std::ranges::replace(fields, '.', ' ');
  v1::BackupPart part;
  std::uint64_t ms = 0, group = 0, last = 0;
  std::istringstream(fields) >> *part.mutable_name() >> ms >> group >> last;
  part.set_deleted_unix_ms(ms);
  part.set_space_id(group);
  part.set_last_index(last);
  if (DeletedFileName(part) != file || !coord::ValidateLabel("space", part.name()).ok()) return std::nullopt;
  return part;
}

std::vector<std::string> ListDeletedFiles(const env::Disk& disk) {
  Result<std::vector<std::string>> names = disk.List(kDeletedFolder);
  return names.ok() ? *std::move(names) : std::vector<std::string>();
}

void WarnOfMissingSnapshot(const std::string& space) {
  LogWarn("this node keeps no snapshot of the deleted space " + space + ", because its disk is too full for one");
}

void RemoveLater(env::Disk& disk, const std::string& path) {
  disk.InBackground([&disk, path] { return disk.Exists(path) ? disk.Remove(path) : Status(); },
                    [](const Status& removed) {
                      if (!removed.ok()) LogWarn("cannot remove a file of a deleted space: " + removed.message());
                    });
}

// Syncs every 8 MiB to keep each sync short, because the same background thread allocates the log's next segment.
Status AppendChunk(env::Disk& disk, const v1::BackupPart& part, std::uint64_t offset,
                   const BackupPartStream::Chunk& chunk) {
  constexpr std::uint64_t kSyncBytes = 8 << 20;
  const std::string path = UnfinishedPath(GroupId(part.space_id()));
  if (offset == 0) RETURN_IF_ERROR(disk.CreateDirectory(kDeletedFolder));
  const Result<std::unique_ptr<env::File>> file = offset == 0 ? disk.Create(path) : disk.Open(path);
  if (!file.ok()) return file.status();
  RETURN_IF_ERROR((*file)->Write(offset, chunk.bytes.view()));
  if (chunk.last || offset % kSyncBytes + chunk.bytes.size() >= kSyncBytes) RETURN_IF_ERROR((*file)->Sync());
  if (!chunk.last) return Status::Ok();
  RETURN_IF_ERROR(disk.Rename(path, DeletedPath(DeletedFileName(part))));
  RETURN_IF_ERROR(disk.SyncDirectory(kDeletedFolder));
  return disk.SyncDirectory("");
}

}  // namespace

DeletedSpaces::DeletedSpaces(spaces::SpaceManager& manager) : manager_(manager), disk_(manager.context().node.disk) {
  manager_.replicas().AddObserver(this);
  for (const std::string& name : ListDeletedFiles(disk_)) {
    if (name.ends_with(".part")) RemoveLater(disk_, DeletedPath(name));
  }
}

std::uint64_t DeletedSpaces::NowMs() const {
  return NsToMs(static_cast<std::uint64_t>(manager_.context().node.clock.WallNs()));
}

void DeletedSpaces::OnTableChanged() {
  closing_.clear();
  for (const auto& [group, row] : manager_.context().table().all()) {
    if (row.phase == coord::Space::Phase::kDeleting) closing_[group] = row;
  }
}

void DeletedSpaces::Save(spaces::Replica& replica, spaces::Done done) {
  // Deleting the space may be the only way to free the disk, so the snapshot must not stand in its way.
  if (!manager_.capacity().HasDiskSpaceFor(replica.size_bytes())) {
    WarnOfMissingSnapshot(replica.spec().name);
    done(Status::Ok());
    return;
  }

  const GroupId group = replica.spec().group;
  const coord::Space* listed = manager_.context().table().Find(group);
  coord::Space row = listed != nullptr ? *listed : closing_[group];
  row.group = group;
  row.name = replica.spec().name.substr(0, replica.spec().name.find('.'));
  row.protocol = replica.spec().protocol;
  const bool closed =
      replica.host().machine().spaces().desired_config().closed && row.phase != coord::Space::Phase::kForceDeleting;
  PendingSave& save = pending_saves_[group];
  save.done = std::move(done);
  save.part.set_name(row.name);
  save.part.set_space_id(group.value);
  save.part.set_deleted_unix_ms(NowMs());
  Result<std::unique_ptr<BackupPartStream>> stream =
      BackupPartStream::Open(replica.host(), {row}, closed ? nullptr : &manager_.context().node.log);
  if (!stream.ok()) return Finish(group, stream.status());
  save.stream = *std::move(stream);
  SaveNext(group);
}

void DeletedSpaces::SaveNext(GroupId group) {
  PendingSave& save = pending_saves_.at(group);
  save.stream->Next([this, group, &save](const Result<BackupPartStream::Chunk>& chunk) {
    save.part.set_last_index(save.stream->last_index().value);
    const auto append = [&disk = disk_, part = save.part, offset = save.offset, chunk] {
      return chunk.ok() ? AppendChunk(disk, part, offset, *chunk) : chunk.status();
    };
    if (chunk.ok()) save.offset += chunk->bytes.size();
    const bool is_read = chunk.ok();
    disk_.InBackground(append,
                       lifetime_.Guard([this, group, is_read, more = is_read && !chunk->last](const Status& status) {
                         const bool is_disk_full = is_read && status.code() == StatusCode::kResourceExhausted;
                         status.ok() && more ? SaveNext(group) : Finish(group, status, is_disk_full);
                       }));
  });
}

void DeletedSpaces::Finish(GroupId group, const Status& status, bool is_disk_full) {
  const PendingSave save = std::move(pending_saves_.extract(group).mapped());
  if (status.ok()) {
    LogInfo("space " + save.part.name() + " is kept for a day in " + DeletedPath(DeletedFileName(save.part)));
    save.done(status);
    return;
  }

  RemoveLater(disk_, UnfinishedPath(group));
  if (is_disk_full) {
    WarnOfMissingSnapshot(save.part.name());
    save.done(Status::Ok());
  } else {
    LogWarn("the deleted space " + save.part.name() + " cannot be saved: " + status.message());
    save.done(status);
  }
}

v1::BackupParts DeletedSpaces::List() const {
  v1::BackupParts all;
  for (const std::string& name : ListDeletedFiles(disk_)) {
    if (std::optional<v1::BackupPart> part = ParseDeletedFileName(name)) *all.add_parts() = *std::move(part);
  }
  return all;
}

Result<BackupPartStream::Chunk> DeletedSpaces::Read(const v1::ReadPartRequest& request) const {
  RETURN_IF_ERROR(coord::ValidateLabel("space", request.part().name()));
  ASSIGN_OR_RETURN(const std::unique_ptr<env::File> file, disk_.Open(DeletedPath(DeletedFileName(request.part()))));
  ASSIGN_OR_RETURN(std::string bytes, file->Read(request.offset(), kDeletedChunkBytes));
  const bool last = bytes.size() < kDeletedChunkBytes;
  return BackupPartStream::Chunk{Bytes(std::move(bytes)), last};
}

void DeletedSpaces::Tick() {
  if (manager_.context().now_ns() < prune_at_ns_) return;
  prune_at_ns_ = manager_.context().now_ns() + kPruneIntervalNs;
  const v1::BackupParts all = List();
  for (const v1::BackupPart& part : all.parts()) {
    if (part.deleted_unix_ms() + kRetentionMs <= NowMs()) RemoveLater(disk_, DeletedPath(DeletedFileName(part)));
  }
}

}  // namespace quorate::server
