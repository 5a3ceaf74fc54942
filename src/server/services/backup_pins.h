// Pins: the states that this node holds for backups under way.
//
// Owned by Backups. Thread rule: the home thread. A state is let go when it was read, when its copy ends, or when
// nothing was heard of its backup for a minute. Until then its copy is not lent.
#pragma once

#include <cstdint>
#include <map>
#include <memory>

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

  // Behind a read barrier, unless it is with its log.
  void Pin(const v1::BackupPart& part, spaces::Done done);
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
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::server
