// DiskMonitor watches this node's disk (disk_state.h), learns how the disks of its peers are, and passes both to every
// group of the node. replica/step_aside.h explains what the groups do with that.
//
// While a node is degraded, it exchanges a host::DiskNotice with each peer about every 100 ms, through PeerRouter. A
// notice carries the sender's state, and the number of its current fault. A peer that sees a new number probes its own
// disk, and then echoes the number. The echo is therefore evidence that is newer than the fault, even if every group is
// quiesced. The probe syncs the log. If the fault may lie outside the log's current segment, the probe also allocates
// and syncs a file, because a peer on the same full or hung volume may not have noticed anything yet.
//
// Failure cases:
//  - A peer stops counting when its link goes down, when it reports a fault, or after a second without a notice.
//  - If a probe fails or is overdue, it is repeated. Probes do not count for two stall timeouts after that, so that a
//    shared volume that has recovered is noticed by the degraded node first.
//
// Runs on the main thread.
#pragma once

#include <cstdint>
#include <map>

#include "base/lifetime_guard.h"
#include "spaces/health/disk_state.h"
#include "spaces/replicas/replica_set.h"

namespace quorate::spaces {

class DiskMonitor final : private PeerStatusObserver, private ReplicaSetObserver {
 public:
  DiskMonitor(SpaceContext& context, ReplicaSet& replicas);
  ~DiskMonitor() override;
  DiskMonitor(const DiskMonitor&) = delete;
  DiskMonitor& operator=(const DiskMonitor&) = delete;

  void Tick();  // Call about every 100 ms.
  const DiskState& state() const { return state_; }

 private:
  // The probes for the faults of a peer, on its current link.
  struct Peer {
    LinkId link;
    std::uint64_t echo = 0;
    bool probing = false;
    std::uint64_t next_probe_ns = 0;
  };
  using PeerDisks = std::map<coord::NodeTag, replica::PeerDisk>;

  void OnPeerStatus(NodeId node) override;
  void OnReplicaStarted(Replica& replica) override { replica.host().group().SetDiskHealth(health_); }

  void ObserveDisk();
  host::DiskNotice OwnNotice() const;
  void ProbeIfNeeded(NodeId node);
  void OnProbed(NodeId node, std::uint64_t fault_number, bool passed);
  void Publish();

  SpaceContext& context_;
  ReplicaSet& replicas_;
  const std::uint64_t stall_ns_ = context_.options.host.disk_stall_ns;
  DiskState state_{stall_ns_, context_.options.recovery_doublings_max};
  std::map<NodeId, Peer> peers_;
  std::uint64_t probes_count_from_ns_ = 0;
  replica::DiskHealth health_;  // As last passed to the groups.
  PeerDisks peer_disks_;        // The peers' states in `health_`.
  LifetimeGuard lifetime_;
};

}  // namespace quorate::spaces
