// Copies: those of this node. They begin and end as the fleet's table says, and a start finds them in the log.
//
// Owned by Fleet. Thread rule: the home thread.
//
// Invariants:
//  1. A copy runs only between its durable "group begins" and "group is gone". Its rows go after that.
//  2. Nothing begins or ends by a table of the past (Site::TableIsOfThisLife). So a copy that has ended never begins
//     again under its id.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <vector>

#include "spaces/replicas/replica.h"
#include "spaces/replicas/space_context.h"

namespace quorate::spaces {

class ReplicaSetObserver {
 public:
  virtual ~ReplicaSetObserver() = default;
  virtual void OnTableChanged() {}
  virtual void OnReplicaStarted(Replica&) {}
  // After its turn's events, before the answers; not while it is lent, but when it is back.
  virtual void OnApplied(Replica&) {}
  virtual void OnActivity(Replica&) {}
  virtual void OnReport(Replica&) {}  // of one that is lent
  // The replica still runs, but must never serve a client again.
  virtual void OnWithdrawn(Replica&) {}
  // Find knows it no more. Its proposals, barriers and reads are still answered; all else is to be let go now.
  virtual void OnReplicaStopping(Replica&) {}
};

class ReplicaSet final : private ChannelListener {
 public:
  explicit ReplicaSet(SpaceContext& context);
  ~ReplicaSet() override;
  ReplicaSet(const ReplicaSet&) = delete;
  ReplicaSet& operator=(const ReplicaSet&) = delete;

  Status Open();         // blocks
  void SyncWithTable();  // at the table; cheap while that is as before
  // As host::GroupHost's, for all.
  void Stop(std::uint64_t timeout_ns, std::function<void()> done);

  void AddObserver(ReplicaSetObserver* observer) { observers_.push_back(observer); }
  void RemoveObserver(ReplicaSetObserver* observer) { std::erase(observers_, observer); }

  // ---- for Nursery. Between Reserve and one of the others, the group's rows are the caller's
  void Reserve(GroupId group) { busy_.insert(group); }
  void Unreserve(GroupId group) { DropRows(group); }
  void CreateFromSnapshot(const ReplicaSpec& spec,
                          consensus::SnapshotMeta snapshot);  // it begins with what the store has

  // ---- for Lender
  void NotifyApplied(Replica& replica);
  void OnReport(GroupId group, const Replica::Stats& stats);

  // Makes the local replica, if there is one, stop serving clients. They are sent to other replicas.
  void Withdraw(GroupId group, Replica::Withdrawal reason);

  Replica* Find(GroupId group) const;  // it may be lent
  const std::map<GroupId, std::unique_ptr<Replica>>& all() const { return running_; }
  // Those that did not open, or are damaged. The node serves the others.
  struct BrokenReplica {
    ReplicaSpec spec;
    Status error;
  };
  const std::map<GroupId, BrokenReplica>& broken() const { return broken_; }

 private:
  void OnFrame(ReplicaId node, Bytes body) override;
  void OnLinkUp(ReplicaId node) override;
  void OnLinkDown(ReplicaId node) override { OnLinkUp(node); }
  void OnLinkRefused(ReplicaId node) override { OnLinkUp(node); }
  void OnSilent(ReplicaId node) override;

  void ReconcileReplicas();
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
  // Does nothing once this is gone, or stops.
  template <class Task>
  auto WhileRunning(Task task);

  SpaceContext& context_;
  std::map<GroupId, std::unique_ptr<Replica>> running_;
  std::map<GroupId, std::unique_ptr<Replica>> stopping_;
  std::map<GroupId, BrokenReplica> broken_;
  std::set<GroupId> busy_;  // on their way in or out
  std::vector<ReplicaSetObserver*> observers_;
  struct TableState {
    std::uint64_t changes = 0;
    std::uint32_t level = 0;
    bool replayed = false;
    friend bool operator==(const TableState&, const TableState&) = default;
  } last_table_state_;
  std::map<GroupId, std::uint64_t> row_versions_;  // the version of its row that each running copy was shown
  bool needs_sync_ = false;
  std::vector<std::shared_ptr<const void>> shutdown_pins_;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::spaces
