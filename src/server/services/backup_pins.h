// BackupPins holds the snapshots that this node has pinned for backups in progress. A snapshot is released when it has
// been read to the end, when its replica stops, or when its backup has not been renewed for a minute. Until then, the
// replica stays on the main thread.
//
// Runs on the main thread.
#pragma once

#include <cstdint>
#include <map>
#include <memory>

#include "base/lifetime_guard.h"
#include "quorate/backups.pb.h"
#include "server/services/backup_part_stream.h"
#include "spaces/manager/space_manager.h"

namespace quorate::server {

class BackupPins final : private spaces::ReplicaSetObserver {
 public:
  explicit BackupPins(spaces::SpaceManager& manager) : manager_(manager) { manager_.replicas().AddObserver(this); }
  ~BackupPins() override { manager_.replicas().RemoveObserver(this); }
  BackupPins(const BackupPins&) = delete;
  BackupPins& operator=(const BackupPins&) = delete;

  // Pins the state of the part's space after a read barrier. A part with `with_log` skips the barrier, so it needs no
  // quorum. Every failure is reported as kAborted.
  void Pin(const v1::BackupPart& part, spaces::Done done);
  // Reads the next chunk of a pinned part. Fails with kAborted if the part is no longer pinned, if another read is in
  // flight, or if the offset is not where the previous read ended.
  void Read(const v1::ReadPartRequest& request, BackupPartStream::ChunkCallback done);
  void Renew(std::uint64_t pin);
  void Unpin(std::uint64_t pin) { backups_.erase(pin); }
  void Tick();

 private:
  struct PinnedPart {
    std::shared_ptr<const void> main_thread_pin;
    std::unique_ptr<BackupPartStream> stream;
    std::uint64_t offset = 0;
    BackupPartStream::ChunkCallback reader = nullptr;
  };
  struct Backup {
    std::uint64_t expires_ns = 0;
    std::map<GroupId, PinnedPart> parts;
  };

  void OnReplicaStopping(spaces::Replica& replica) override;
  std::shared_ptr<const void> PinToMainThread(GroupId group) const;
  host::GroupHost* HostOf(GroupId group) const;
  Status PinNow(const v1::BackupPart& part);

  spaces::SpaceManager& manager_;
  std::map<std::uint64_t, Backup> backups_;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::server
