// DiskMonitor watches this node's disk (disk_state.h), learns how the disks of its peers are, and passes both to every
// group of the node. replica/step_aside.h explains what the groups do with that.
//
// While a node is degraded, it exchanges a notice with each peer about every 100 ms. Healthy nodes send nothing. A
// notice carries the sender's state, and the number of its current fault. A peer that sees a new number probes its own
// disk, and then echoes the number. The echo is therefore evidence that is newer than the fault, even if every group is
// quiesced. The probe syncs the log. If the fault may lie outside the log's current segment, the probe also allocates
// and syncs a file, because a peer on the same full or hung volume may not have noticed anything yet.
//
// Failure cases:
//  - A peer stops counting when its link goes down, when it reports a fault, or after a second without a notice.
//  - Older versions take a notice for a heartbeat. They never answer, so they provide no evidence.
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

class DiskMonitor final : private ChannelListener, private ReplicaSetObserver {
 public:
  DiskMonitor(SpaceContext& context, ReplicaSet& replicas);
  ~DiskMonitor() override;
  DiskMonitor(const DiskMonitor&) = delete;
  DiskMonitor& operator=(const DiskMonitor&) = delete;

  void Tick();  // Call about every 100 ms.
  const DiskState& state() const { return state_; }

 private:
  struct Notice {
    bool degraded = false;
    bool working = false;            // See DiskState::IsWorking.
    bool needs_file_probe = false;   // A sync of the log is not enough evidence for the sender's fault.
    std::uint64_t fault_number = 0;  // Zero if the sender has no fault at present.
    std::uint64_t echo = 0;          // The latest fault of the receiver after which the sender has probed its disk.
  };
  // The state of the exchange on a peer's current link.
  struct Peer {
    Notice notice;  // The latest one. It is reset if the peer falls silent.
    std::uint64_t silent_ticks = 0;
    std::uint64_t echo = 0;
    bool probing = false;
    std::uint64_t next_probe_ns = 0;
  };
  using PeerDisks = std::map<coord::NodeTag, replica::PeerDisk>;

  void OnFrame(NodeId node, Bytes body) override;
  void OnLinkUp(NodeId node) override { OnLinkDown(node); }
  void OnLinkDown(NodeId node) override;
  void OnReplicaStarted(Replica& replica) override { replica.host().group().SetDiskHealth(health_); }

  void ObserveDisk();
  void SendNotice(NodeId node);
  void ProbeIfNeeded(NodeId node, Peer& peer);
  void OnProbed(NodeId node, std::uint64_t fault_number, bool passed);
  void Publish();

  SpaceContext& context_;
  ReplicaSet& replicas_;
  const std::uint64_t stall_ns_ = context_.options.host.disk_stall_ns;
  DiskState state_{stall_ns_, context_.options.recovery_doublings_max};
  std::map<NodeId, Peer> peers_;  // Those that have sent a notice on their current link.
  std::uint64_t probes_count_from_ns_ = 0;
  replica::DiskHealth health_;  // As last passed to the groups.
  PeerDisks peer_disks_;        // The peers' states in `health_`.
  LifetimeGuard lifetime_;
};

}  // namespace quorate::spaces
