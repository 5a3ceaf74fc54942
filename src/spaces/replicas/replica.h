// Copy: one space's replica on this node: its engine, its links, its host, and what it does when it leads.
//
// Owned by Copies. Thread rule: its strand, which is at home unless it is lent (remote/lender.h); the last part below
// is for home wherever the copy is. Who keeps anything of it (a watch, a download, a port) observes Copies, and lets go
// when it ends.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "spaces/replicas/hash_comparison.h"
#include "spaces/replicas/reconciler.h"
#include "spaces/replicas/replica_links.h"
#include "spaces/replicas/replica_log.h"
#include "spaces/replicas/replica_report.h"
#include "spaces/replicas/replica_spec.h"
#include "spaces/replicas/space_context.h"

namespace quorate::spaces {

class Replica {
 public:
  // Why a running replica serves no client.
  enum class Withdrawal : std::uint8_t {
    kNone,
    kDeleted,   // A peer knows that the space was deleted, and this node's table does not yet.
    kDiverged,  // See replica::Group::Quarantine.
  };
  struct Hooks {
    std::function<void(Replica&)> on_applied;   // as host::Surroundings'
    std::function<void(Replica&)> on_activity;  // at home, when stirred() becomes true
    Done on_damage;                             // of this copy's own state
  };
  struct Stats : ReplicaReport {
    LocalHashes hashes = {};  // Only filled in while the replica runs on a worker thread.
    bool caught_up = false;
    std::uint64_t backlog_bytes = 0, requests = 0, reads = 0;
    bool caught_up_once = false, auth_enabled = false, has_znode_acls = false;
  };

  // Blocks while it reads what the store has. REQUIRES that its group has begun in the log.
  static Result<std::unique_ptr<Replica>> Open(SpaceContext& context, ReplicaSpec spec, Hooks hooks);

  host::GroupHost& host() const {
    CHECK(strand_->IsOnCallingThread());
    return *host_;
  }
  host::GroupHost& HostUnchecked() const { return *host_; }  // for the simulator's monitors
  ReplicaLinks& links() { return links_; }
  std::int64_t quota_bytes() const { return quota_bytes_; }

  bool is_voter() const;    // as far as it knows: it is no newcomer that is still being taught
  bool is_serving() const;  // and it is neither loading a snapshot nor withdrawn
  bool is_leader() const;
  // For clients: the cluster is the group, and members are named by their nodes.
  coord::ClusterView view() const;
  void MoveLeader(ReplicaId to_node, std::uint64_t deadline_ns, Done done);
  // An idle space logs its clock seldom. Before the time that is left to a lease is told, this has it logged unless
  // that was done within a second; then `done` is called from inside.
  void WithFreshClock(Done done);
  void SaveFinalSnapshot(Done done);  // FleetOptions::keep_last, unless that was done
  bool saving_snapshot() const { return saving_snapshot_; }
  bool active() const { return active_; }  // it was awake since the last Measure
  void CountRead() { ++reads_; }
  Stats CollectStats() const;  // without its load
  bool IsSteady() const;       // it needs nothing of home but log and links

  // ---- at home, with the copy there
  void OnPeerSilent(ReplicaId node);
  void Withdraw(Withdrawal reason);
  void Offload(env::Executor& reactor, std::function<void()> on_applied);  // which is called in the place of the sink

  // ---- at home. Of one that is lent, the figures are those of its last report
  const ReplicaSpec& spec() const { return spec_; }
  worker::Strand& strand() const { return *strand_; }
  void OnRowChanged(const coord::Space& space);                // recalls it
  void RunOnHost(std::function<void(host::GroupHost&)> task);  // on its strand, unless it is gone by then
  void PauseProposals(bool paused) {
    proposals_paused_.store(paused, std::memory_order_relaxed);
  }  // its proposals wait
  void OnReport(const Stats& stats) { reported_stats_ = stats; }
  Stats stats() const;
  LocalHashes hashes() const;
  Withdrawal withdrawal() const { return withdrawal_; }
  std::uint64_t size_bytes() const {
    return strand_->offloaded() ? reported_stats_.size_bytes : host_->machine().size_bytes();
  }
  std::uint64_t backlog_bytes() const;
  std::uint64_t requests() const;  // as RequestsOf, and all reads
  bool MeasureLoad();              // once a second; false: there is no need before it stirs
  std::uint64_t load() const;      // entries and read barriers a second, lately

 private:
  Replica(SpaceContext& context, ReplicaSpec spec) : context_(context), spec_(std::move(spec)) {}
  Status Start(Hooks hooks);
  host::HostOptions MakeHostOptions(Done on_damage);
  void MarkActive();
  void LinkMembers();
  bool IsMajorityReachable() const;

  SpaceContext& context_;
  const ReplicaSpec spec_;
  const std::shared_ptr<worker::Strand> strand_ = context_.StrandOf(spec_.group);
  ReplicaLog log_{context_.node.log, *strand_};
  ReplicaLinks links_{context_.router, *strand_, spec_.self};
  std::unique_ptr<store::Engine> engine_;
  std::unique_ptr<host::GroupHost> host_;
  std::optional<Reconciler> reconciler_;
  std::function<void(Replica&)> on_activity_;
  std::function<void()> on_applied_offloaded_;
  std::int64_t quota_bytes_ = 0;
  std::uint64_t applied_at_ns_ = 0, reads_ = 0;
  std::uint64_t requests_ = 0;  // at the last Measure
  std::uint64_t load_sum_ = 0;
  bool active_ = true;
  std::atomic<bool> proposals_paused_ = false;
  bool saving_snapshot_ = false;
  bool snapshot_saved_ = false;
  Withdrawal withdrawal_ = Withdrawal::kNone;
  Stats reported_stats_;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

std::uint64_t RequestCount(host::GroupHost& host);  // entries and read barriers, since its start
LocalHashes LocalHashesOf(const replica::Group& group);

}  // namespace quorate::spaces
