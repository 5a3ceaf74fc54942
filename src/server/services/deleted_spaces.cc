#include "server/services/deleted_spaces.h"

#include <algorithm>
#include <optional>
#include <sstream>
#include <utility>

#include "base/log.h"
#include "base/quantities.h"

namespace quorate::server::spaces {
namespace {

constexpr char kDeletedFolder[] = "deleted";
constexpr std::uint64_t kRetentionMs = 86'400'000;
constexpr std::uint64_t kPruneNs = 600 * kNsPerSecond;
constexpr std::uint64_t kDeletedPieceBytes = 256 << 10;

std::string InDeleted(const std::string& name) {
  return std::string(kDeletedFolder) + "/" + name;
}

std::string DeletedName(const v1::BackupPart& part) {
  return part.name() + "." + std::to_string(part.deleted_unix_ms()) + "." + std::to_string(part.space_id()) + "." +
         std::to_string(part.last_index()) + ".snap";
}

std::string UnfinishedPath(GroupId group) {
  return InDeleted(std::to_string(group.value) + ".part");
}

std::optional<v1::BackupPart> ParseDeletedName(const std::string& file) {
  std::string words = file;
  std::ranges::replace(words, '.', ' ');
  v1::BackupPart part;
  std::uint64_t ms = 0, group = 0, last = 0;
  std::istringstream(words) >> *part.mutable_name() >> ms >> group >> last;
  part.set_deleted_unix_ms(ms);
  part.set_space_id(group);
  part.set_last_index(last);
  if (DeletedName(part) != file || !fleet::CheckLabel("space", part.name()).ok()) return std::nullopt;
  return part;
}

std::vector<std::string> NamesInDeleted(const env::Disk& disk) {
  Result<std::vector<std::string>> names = disk.List(kDeletedFolder);
  return names.ok() ? *std::move(names) : std::vector<std::string>();
}

void RemoveLater(env::Disk& disk, const std::string& path) {
  disk.InBackground([&disk, path] { return disk.Exists(path) ? disk.Remove(path) : Status(); },
                    [](const Status& removed) {
                      if (!removed.ok()) LogWarn("a file of a deleted space stays: " + removed.message());
                    });
}

// Synced now and then: the log's next segment waits for the same thread.
Status AppendPiece(env::Disk& disk, const v1::BackupPart& part, std::uint64_t offset, const PartStream::Piece& piece) {
  constexpr std::uint64_t kSyncBytes = 8 << 20;
  const std::string path = UnfinishedPath(GroupId(part.space_id()));
  if (offset == 0) RETURN_IF_ERROR(disk.CreateDirectory(kDeletedFolder));
  const Result<std::unique_ptr<env::File>> file = offset == 0 ? disk.Create(path) : disk.Open(path);
  if (!file.ok()) return file.status();
  RETURN_IF_ERROR((*file)->Write(offset, piece.bytes.view()));
  if (piece.last || offset % kSyncBytes + piece.bytes.size() >= kSyncBytes) RETURN_IF_ERROR((*file)->Sync());
  if (!piece.last) return Status::Ok();
  RETURN_IF_ERROR(disk.Rename(path, InDeleted(DeletedName(part))));
  RETURN_IF_ERROR(disk.SyncDirectory(kDeletedFolder));
  return disk.SyncDirectory("");
}

}  // namespace

DeletedSpaces::DeletedSpaces(fleet::SpaceManager& manager) : manager_(manager), disk_(manager.context().node.disk) {
  manager_.replicas().Observe(this);
  for (const std::string& name : NamesInDeleted(disk_)) {
    if (name.ends_with(".part")) RemoveLater(disk_, InDeleted(name));
  }
}

std::uint64_t DeletedSpaces::NowMs() const {
  return static_cast<std::uint64_t>(manager_.context().node.clock.WallNs()) / 1'000'000;
}

void DeletedSpaces::OnTableChanged() {
  closing_.clear();
  for (const auto& [group, row] : manager_.context().table().all()) {
    if (row.phase == coord::Space::Phase::kClosing) closing_[group] = row;
  }
}

void DeletedSpaces::Save(fleet::Replica& replica, fleet::Done done) {
  const GroupId group = replica.spec().group;
  const coord::Space* listed = manager_.context().table().Find(group);
  coord::Space row = listed != nullptr ? *listed : closing_[group];
  row.group = group;
  row.name = replica.spec().name.substr(0, replica.spec().name.find('.'));
  row.protocol = replica.spec().protocol;
  const bool closed = replica.host().machine().spaces().desired_config().closed && row.phase != coord::Space::Phase::kForced;
  Saving& saving = saving_[group];
  saving.done = std::move(done);
  saving.part.set_name(row.name);
  saving.part.set_space_id(group.value);
  saving.part.set_deleted_unix_ms(NowMs());
  Result<std::unique_ptr<PartStream>> stream =
      PartStream::Open(replica.host(), {row}, closed ? nullptr : &manager_.context().node.log);
  if (!stream.ok()) return Finish(group, stream.status());
  saving.stream = *std::move(stream);
  SaveNext(group);
}

void DeletedSpaces::SaveNext(GroupId group) {
  Saving& saving = saving_.at(group);
  saving.stream->Next([this, group, &saving](const Result<PartStream::Piece>& piece) {
    saving.part.set_last_index(saving.stream->last().value);
    const auto append = [&disk = disk_, part = saving.part, offset = saving.offset, piece] {
      return piece.ok() ? AppendPiece(disk, part, offset, *piece) : piece.status();
    };
    if (piece.ok()) saving.offset += piece->bytes.size();
    disk_.InBackground(
        append, [this, group, more = piece.ok() && !piece->last, alive = std::weak_ptr(alive_)](const Status& status) {
          if (!alive.expired()) status.ok() && more ? SaveNext(group) : Finish(group, status);
        });
  });
}

void DeletedSpaces::Finish(GroupId group, const Status& status) {
  const Saving saving = std::move(saving_.extract(group).mapped());
  if (status.ok()) {
    LogInfo("space " + saving.part.name() + " stays for a day in " + InDeleted(DeletedName(saving.part)));
  } else {
    LogWarn("the deleted space " + saving.part.name() + " cannot be saved: " + status.message());
    RemoveLater(disk_, UnfinishedPath(group));
  }
  saving.done(status);
}

v1::BackupParts DeletedSpaces::List() const {
  v1::BackupParts all;
  for (const std::string& name : NamesInDeleted(disk_)) {
    if (std::optional<v1::BackupPart> part = ParseDeletedName(name)) *all.add_parts() = *std::move(part);
  }
  return all;
}

Result<PartStream::Piece> DeletedSpaces::Read(const v1::ReadPartRequest& request) const {
  RETURN_IF_ERROR(fleet::CheckLabel("space", request.part().name()));
  const Result<std::unique_ptr<env::File>> file = disk_.Open(InDeleted(DeletedName(request.part())));
  if (!file.ok()) return file.status();
  Result<std::string> bytes = (*file)->Read(request.offset(), kDeletedPieceBytes);
  if (!bytes.ok()) return bytes.status();
  const bool last = bytes->size() < kDeletedPieceBytes;
  return PartStream::Piece{Bytes(*std::move(bytes)), last};
}

void DeletedSpaces::Tick() {
  if (manager_.context().now_ns() < prune_at_ns_) return;
  prune_at_ns_ = manager_.context().now_ns() + kPruneNs;
  const v1::BackupParts all = List();
  for (const v1::BackupPart& part : all.parts()) {
    if (part.deleted_unix_ms() + kRetentionMs <= NowMs()) RemoveLater(disk_, InDeleted(DeletedName(part)));
  }
}

}  // namespace quorate::server::spaces
