// ReplicaSet owns this node's replicas. It creates and removes them as the space table dictates. At startup it finds
// the existing replicas in the node's log, so it needs no other node.
//
// Runs on the main thread.
//
// Invariants:
//  1. A replica runs only between its durable wal::Log::Begin and wal::Log::End records. Its data is dropped after End.
//  2. No replica is created or removed based on a stale table (see SpaceContext::IsTableReplayed). A removed replica
//     therefore never returns under the same id.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <vector>

#include "base/lifetime_guard.h"
#include "spaces/replicas/replica.h"
#include "spaces/replicas/space_context.h"

namespace quorate::spaces {

class ReplicaSetObserver {
 public:
  virtual ~ReplicaSetObserver() = default;
  virtual void OnTableChanged() {}
  virtual void OnReplicaStarted(Replica&) {}
  // Called after the watch events of a batch of entries and before its replies. It is not called while the space is
  // offloaded, but once when the space has been reclaimed.
  virtual void OnApplied(Replica&) {}
  virtual void OnActivity(Replica&) {}
  virtual void OnReport(Replica&) {}  // An offloaded replica has reported its statistics.
  // The replica still runs, but must never serve a client again.
  virtual void OnWithdrawn(Replica&) {}
  // Find no longer returns the replica. Its pending proposals, barriers and reads are still answered. The observer must
  // release everything else now.
  virtual void OnReplicaStopping(Replica&) {}
};

class ReplicaSet final : private ChannelListener {
 public:
  explicit ReplicaSet(SpaceContext& context);
  ~ReplicaSet() override;
  ReplicaSet(const ReplicaSet&) = delete;
  ReplicaSet& operator=(const ReplicaSet&) = delete;

  Status Open();         // Starts the replicas that the log lists. Blocks.
  void SyncWithTable();  // Applies changes of the space table. Cheap if there are none.
  // Calls host::GroupHost::Stop for every replica, and runs `done` when all have stopped.
  void Stop(std::uint64_t timeout_ns, std::function<void()> done);

  bool stopped() const { return lifetime_.ended(); }  // Whether Stop has been called.

  void AddObserver(ReplicaSetObserver* observer) { observers_.push_back(observer); }
  void RemoveObserver(ReplicaSetObserver* observer) { std::erase(observers_, observer); }

  // ---- For SpaceRestorer. The caller owns the group's data from Reserve until Unreserve or CreateFromSnapshot.
  void Reserve(GroupId group) { busy_.insert(group); }
  void Unreserve(GroupId group) { DropRows(group); }
  // Creates a replica from the state that the caller has loaded into the store.
  void CreateFromSnapshot(const ReplicaSpec& spec, consensus::SnapshotMeta snapshot);

  // ---- For SpaceScheduler.
  void NotifyApplied(Replica& replica);
  void OnReport(GroupId group, const Replica::Stats& stats);

  // Makes the local replica, if there is one, stop serving clients. They are sent to other replicas.
  void Withdraw(GroupId group, Replica::Withdrawal reason);

  Replica* Find(GroupId group) const;  // The replica may be offloaded.
  const std::map<GroupId, std::unique_ptr<Replica>>& all() const { return running_; }
  // A replica that failed to open or is corrupt. The node continues to serve its other replicas.
  struct BrokenReplica {
    ReplicaSpec spec;
    Status error;
  };
  const std::map<GroupId, BrokenReplica>& broken() const { return broken_; }
  std::uint64_t dropped_frames() const { return dropped_frames_; }  // Because the log's queue was too long.

 private:
  void OnFrame(NodeId node, Bytes body) override;
  void OnLinkUp(NodeId node) override;
  void OnLinkDown(NodeId node) override { OnLinkUp(node); }
  void OnLinkRefused(NodeId node) override { RefreshLinks(node); }
  void OnSilent(NodeId node) override;
  void OnReachChanged(NodeId node) override;
  void LimitLogQueue(NodeId sender);
  void RefreshLinks(NodeId node);

  void ReconcileReplicas();
  bool HasReplica(GroupId group) const { return running_.contains(group) || stopping_.contains(group); }
  bool IsPlaced(const ReplicaSpec& spec) const;
  void CreateReplica(const ReplicaSpec& spec);
  void StartReplica(const ReplicaSpec& spec);
  void MarkBroken(const ReplicaSpec& spec, const Status& reason);
  void RequestReplacement(const ReplicaSpec& spec);
  void StopReplica(GroupId group);
  void DestroyAfterLinger(GroupId group);
  void RemoveFromLog(GroupId group);
  void DropRows(GroupId group);
  void RemoveFromRow(coord::Space space, ReplicaId replica);
  void ClearBusy(GroupId group);

  SpaceContext& context_;
  std::map<GroupId, std::unique_ptr<Replica>> running_;
  std::map<GroupId, std::unique_ptr<Replica>> stopping_;
  std::map<GroupId, BrokenReplica> broken_;
  std::set<GroupId> busy_;        // Groups that are being created or removed.
  std::set<NodeId> lossy_links_;  // Peers whose frames are dropped until their link is replaced.
  std::uint64_t dropped_frames_ = 0;
  std::vector<ReplicaSetObserver*> observers_;
  struct TableState {
    std::uint64_t changes = 0;
    std::uint32_t level = 0;
    bool replayed = false;
    friend bool operator==(const TableState&, const TableState&) = default;
  } last_table_state_;
  std::map<GroupId, std::uint64_t> row_versions_;  // The row version that each running replica last saw.
  bool needs_sync_ = false;
  std::vector<std::shared_ptr<const void>> shutdown_pins_;
  LifetimeGuard lifetime_;  // Ended by Stop.
};

}  // namespace quorate::spaces
