// Pins: the states that this node holds for backups under way.
//
// Owned by Backups. Thread rule: the home thread. A state is let go when it was read, when its copy ends, or when
// nothing was heard of its backup for a minute. Until then its copy is not lent.
#pragma once

#include <cstdint>
#include <map>
#include <memory>

#include "quorate/backups.pb.h"
#include "server/services/part_stream.h"
#include "spaces/manager/fleet.h"

namespace quorate::server::spaces {

class Pins final : private fleet::ReplicaSetObserver {
 public:
  explicit Pins(fleet::SpaceManager& manager) : manager_(manager) { manager_.replicas().Observe(this); }
  ~Pins() override { manager_.replicas().StopObserving(this); }
  Pins(const Pins&) = delete;
  Pins& operator=(const Pins&) = delete;

  // Behind a read barrier, unless it is with its log.
  void Pin(const v1::BackupPart& part, fleet::Done done);
  void Read(const v1::ReadPartRequest& request, PartStream::Given done);
  void Renew(std::uint64_t pin);
  void Unpin(std::uint64_t pin) { backups_.erase(pin); }
  void Tick();

 private:
  struct PinnedPart {
    std::shared_ptr<const void> main_thread_pin;
    std::unique_ptr<PartStream> stream;
    std::uint64_t offset = 0;
    PartStream::Given reader = nullptr;
  };
  struct Backup {
    std::uint64_t until_ns = 0;
    std::map<GroupId, PinnedPart> parts;
  };

  void OnReplicaStopping(fleet::Replica& replica) override;
  std::shared_ptr<const void> PinToMainThread(GroupId group) const;
  host::GroupHost* HostOf(GroupId group) const;
  Status PinNow(const v1::BackupPart& part);

  fleet::SpaceManager& manager_;
  std::map<std::uint64_t, Backup> backups_;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::server::spaces
