#include "server/services/backup_pins.h"

#include <utility>

#include "base/time_units.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kPinTtlNs = kMinute;
constexpr std::size_t kBackupsMax = 16;

Status NotPinned() {
  return {StatusCode::kAborted,
          "quorate: its state is held no longer, since its copy moved or nobody read: begin again"};
}

}  // namespace

std::shared_ptr<const void> BackupPins::PinToMainThread(GroupId group) const {
  const spaces::Replica* replica = manager_.replicas().Find(group);
  return replica == nullptr ? nullptr : replica->strand().Pin();
}

host::GroupHost* BackupPins::HostOf(GroupId group) const {
  if (group == coord::kSystemGroup) return &manager_.context().system_group;
  const spaces::Replica* replica = manager_.replicas().Find(group);
  return replica == nullptr ? nullptr : &replica->host();
}

void BackupPins::Pin(const v1::BackupPart& part, spaces::Done done) {
  auto pin =
      lifetime_.Guard([this, part, done = std::move(done),
                       main_thread_pin = PinToMainThread(GroupId(part.space_id()))](const Status& barrier_status) {
        const Status pinned = barrier_status.ok() ? PinNow(part) : barrier_status;
        if (pinned.ok()) return done({});
        done({StatusCode::kAborted, "quorate: space " + part.name() + " on " + part.node() + ": " + pinned.message()});
      });
  host::GroupHost* host = HostOf(GroupId(part.space_id()));
  if (host == nullptr || part.with_log()) return pin(Status::Ok());
  host->backend().ReadBarrier({}, std::move(pin));
}

Status BackupPins::PinNow(const v1::BackupPart& part) {
  const GroupId group(part.space_id());
  std::shared_ptr<const void> main_thread_pin = PinToMainThread(group);
  host::GroupHost* host = HostOf(group);
  const coord::Space* row = manager_.context().table().Find(group);
  const bool name_matches = row != nullptr ? row->name == part.name() : group == coord::kSystemGroup;
  if (host == nullptr || !name_matches) return Status::NotFound("no copy of it runs there");
  std::erase_if(backups_, [](const auto& backup) { return backup.second.parts.empty(); });
  if (!backups_.contains(part.pin()) && backups_.size() >= kBackupsMax) {
    return Status::ResourceExhausted(std::to_string(kBackupsMax) + " backups are under way");
  }
  ASSIGN_OR_RETURN(
      std::unique_ptr<BackupPartStream> stream,
      BackupPartStream::Open(*host, {row != nullptr ? std::optional(*row) : std::nullopt, part.parts_behind()},
                             part.with_log() && row != nullptr ? &manager_.context().node.log : nullptr));
  backups_[part.pin()].parts[group] = {std::move(main_thread_pin), std::move(stream)};
  Renew(part.pin());
  return Status::Ok();
}

void BackupPins::Read(const v1::ReadPartRequest& request, BackupPartStream::ChunkCallback done) {
  const GroupId group(request.part().space_id());
  const auto backup = backups_.find(request.part().pin());
  if (backup == backups_.end() || !backup->second.parts.contains(group)) return done(NotPinned());
  PinnedPart& pinned = backup->second.parts.at(group);
  if (pinned.reader || pinned.offset != request.offset()) return done(NotPinned());
  pinned.reader = std::move(done);
  pinned.stream->Next([this, &pinned, &parts = backup->second.parts, group](Result<BackupPartStream::Chunk> chunk) {
    const BackupPartStream::ChunkCallback reader = std::exchange(pinned.reader, nullptr);
    if (chunk.ok() && !chunk->last) {
      pinned.offset += chunk->bytes.size();
    } else {  // The stream is running this callback, so a posted task destroys it.
      manager_.context().node.executor.Post([finished = std::make_shared<PinnedPart>(std::move(pinned))] {});
      parts.erase(group);
    }
    reader(std::move(chunk));
  });
}

void BackupPins::Renew(std::uint64_t pin) {
  if (backups_.contains(pin)) backups_.at(pin).expires_ns = manager_.context().now_ns() + kPinTtlNs;
}

void BackupPins::OnReplicaStopping(spaces::Replica& replica) {
  for (auto& [pin, backup] : backups_) {
    const auto pinned = backup.parts.extract(replica.spec().group);
    if (pinned && pinned.mapped().reader) pinned.mapped().reader(NotPinned());
  }
}

void BackupPins::Tick() {
  std::erase_if(backups_,
                [this](const auto& backup) { return backup.second.expires_ns <= manager_.context().now_ns(); });
}

}  // namespace quorate::server
