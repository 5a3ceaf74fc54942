// StepAsideRule decides what one group does while the disk of its node is degraded, or while it needs a snapshot.
//
// Problem: a node whose disk hangs or is full still answers heartbeats, so no election replaces it. As a leader, it
// refuses all writes or expires no session. As a follower, it keeps its clients, whose requests and watches then hang.
//
// Rule: spaces::DiskMonitor tells every group of the node how bad the fault is, and how the disks of the peers are.
//  - While a fault lasts (kFaulty), the group transfers its leadership.
//  - If the fault is severe, the group also steps aside: it refuses its clients, as if it had no leader.
//  - Both steps need a quorum of other voters that have proven their disks after the fault began. If shared storage
//    stalls, no voter has such a proof, so nothing moves and no client is sent away.
//  - The group stays aside until the node is healthy again, but only while a quorum of other voters can serve. After
//    the fault has ended (kRecovering), voters that are recovering themselves do not count. Otherwise all replicas
//    could stay aside together.
//  - A replica may be far behind after a long fault. So it also stays aside until it has caught up with its leader.
//  - A degraded node delays its campaigns, and is the last choice as the target of a leadership transfer.
//
// A follower that needs a snapshot applies nothing for a long time, so its clients would hang in the same way. It steps
// aside when a snapshot is offered to it or begins to load. It returns when it has applied the commit index that its
// leader reports after the load. A follower that merely lags keeps its clients.
//
// A replica whose node lacks memory may be paused (spaces/health/memory_brake.h). It then applies nothing, so it acts
// as it does during a severe fault, and afterwards also stays aside until it has caught up.
//
// Why it is safe: the rule only refuses requests, transfers leadership and delays elections. The node still votes,
// acknowledges and applies only what it has synced. A wrong decision can cost availability, but never correctness.
//
// Runs on the group's executor.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "base/ids.h"
#include "consensus/core.h"

namespace quorate::replica {

// The stages are ordered from best to worst. A node is degraded in every stage but kHealthy.
enum class DiskStage : std::uint8_t { kHealthy, kRecovering, kFaulty, kSevere };

enum class AsideReason : std::uint8_t { kNone, kMemory, kSnapshot, kDisk, kCatchingUp };

// PeerDisk holds the state of another node's disk. All fields are false if that node runs an older version.
struct PeerDisk {
  bool degraded = false;
  bool working = false;  // The node answers, and has had no fault lately. Known only while either node is degraded.
  bool proven = false;   // It is working, and has synced a write that began after the current fault of this node.
  friend bool operator==(const PeerDisk&, const PeerDisk&) = default;
};

struct DiskHealth {
  DiskStage stage = DiskStage::kHealthy;
  bool blocks = false;  // File operations on this node may not return.
  std::function<PeerDisk(ReplicaId)> of_peer = [](ReplicaId) { return PeerDisk(); };
};

class StepAsideRule {
 public:
  explicit StepAsideRule(ReplicaId self) : self_(self) {}

  void SetHealth(DiskHealth health) { health_ = std::move(health); }
  // Call this after the health or the membership has changed.
  void Evaluate(const consensus::Membership& members);

  void SetPaused(bool paused) {
    if (paused_ && !paused) catching_up_ = true;
    paused_ = paused;
  }
  void OnCaughtUp() { catching_up_ = false; }
  void OnSnapshotNeeded() { ++snapshots_needed_; }
  // `snapshots_needed` is the value from when the replica asked for the commit index that it has now applied.
  void OnCaughtUpAfterSnapshot(std::uint64_t snapshots_needed) { snapshots_passed_ = snapshots_needed; }

  const DiskHealth& health() const { return health_; }
  bool degraded() const { return health_.stage != DiskStage::kHealthy; }
  bool paused() const { return paused_; }
  bool delays_campaigns() const { return degraded() || paused_; }
  bool yields_leadership() const { return yields_leadership_ || paused_; }
  bool stepped_aside() const { return stepped_aside_; }  // Because of the disk.
  bool catching_up() const { return catching_up_; }      // True after recovery, until OnCaughtUp is called.
  bool awaits_snapshot() const { return snapshots_passed_ != snapshots_needed_; }
  std::uint64_t snapshots_needed() const { return snapshots_needed_; }

 private:
  const ReplicaId self_;
  DiskHealth health_;
  bool yields_leadership_ = false;
  bool stepped_aside_ = false;
  bool paused_ = false;
  bool catching_up_ = false;
  std::uint64_t snapshots_needed_ = 0;
  std::uint64_t snapshots_passed_ = 0;
};

}  // namespace quorate::replica
