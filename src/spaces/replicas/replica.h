// Replica is this node's instance of one space. It owns the space's storage engine, peer links, host::GroupHost and
// Reconciler.
//
// Runs on the space's strand, which is on the main thread unless the space is offloaded (offload/space_scheduler.h).
// Code that holds a watch, a download or another resource of a replica must observe the ReplicaSet, and release the
// resource when the replica stops.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/lifetime_guard.h"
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
    std::function<void(Replica&)> on_applied;   // See host::HostHooks. Not called while offloaded.
    std::function<void(Replica&)> on_activity;  // Called on the main thread when active() becomes true.
    Done on_damage;                             // Called if this replica's own state is corrupt.
  };
  struct Stats : ReplicaReport {
    LocalHashes hashes = {};  // Only filled in while the replica runs on a worker thread.
    bool caught_up = false;
    std::uint64_t backlog_bytes = 0, requests = 0, reads = 0;
    coord::MemoryBreakdown memory = {};
    bool caught_up_once = false, auth_enabled = false, has_znode_acls = false;
    std::optional<std::uint64_t> complete_until_ns = {};  // See host::Freshness.
    std::uint64_t dead_bytes = 0;
  };

  // Blocks while it reads the state from the store. REQUIRES that the group was begun with wal::Log::Begin.
  static Result<std::unique_ptr<Replica>> Open(SpaceContext& context, ReplicaSpec spec, Hooks hooks);

  host::GroupHost& host() const {
    CHECK(strand_->IsOnCallingThread());
    return *host_;
  }
  host::GroupHost& HostUnchecked() const { return *host_; }  // For the simulator's monitors.
  ReplicaLinks& links() { return links_; }
  std::int64_t quota_bytes() const { return quota_bytes_; }

  bool is_voter() const;    // According to its own membership. False for a new replica that is catching up.
  bool is_reader() const;   // It is a read replica, and has applied the entry that says so.
  bool is_serving() const;  // Its serving state allows forwarded requests.
  bool is_leader() const;
  // Returns the view for clients: the group appears as the cluster, and members are identified by node id.
  coord::ClusterView view() const;
  void MoveLeader(NodeId to_node, std::uint64_t deadline_ns, Done done);
  // Brings the space's clock up to date, so that the remaining TTL of a lease is accurate. An idle space rarely logs
  // the time. If an entry was applied within the last second, or nothing can expire, `done` runs synchronously.
  void WithFreshClock(Done done);
  void SaveFinalSnapshot(Done done);  // Runs SpaceManagerOptions::save_final_snapshot unless it has succeeded.
  bool saving_snapshot() const { return saving_snapshot_; }
  bool active() const { return active_; }  // Whether it has run since the last MeasureLoad.
  void CountRead() { ++reads_; }
  Stats CollectStats() const;  // Does not fill in `load`.
  bool IsSteady() const;       // Whether it needs the main thread only for the log and the links.

  // ---- Main thread only, while the space is not offloaded.
  void OnPeerSilent(NodeId node);
  void OnPeerReachChanged();  // Wakes a replica without a leader if a peer may be able to win an election now.
  void Withdraw(Withdrawal reason);
  // Moves the strand to `reactor`. While the space is offloaded, `on_applied` is called instead of Hooks::on_applied.
  void Offload(env::Executor& reactor, std::function<void()> on_applied);

  // ---- Main thread only. While the space is offloaded, the statistics are those of its last report.
  const ReplicaSpec& spec() const { return spec_; }
  worker::Strand& strand() const { return *strand_; }
  void OnRowChanged(const coord::Space& space);                // Reclaims the space.
  void RunOnHost(std::function<void(host::GroupHost&)> task);  // Runs on the strand, if the replica still exists.
  void PauseProposals(bool paused) { proposals_paused_.store(paused, std::memory_order_relaxed); }
  void OnReport(const Stats& stats) { reported_stats_ = stats; }
  Stats stats() const;
  LocalHashes hashes() const;
  Withdrawal withdrawal() const { return withdrawal_; }
  std::uint64_t size_bytes() const {
    return strand_->offloaded() ? reported_stats_.size_bytes : host_->machine().size_bytes();
  }
  coord::MemoryBreakdown memory() const {
    return strand_->offloaded() ? reported_stats_.memory : host_->machine().memory();
  }
  std::uint64_t backlog_bytes() const;
  std::uint64_t dead_bytes() const;  // See store::Sweeper.
  std::uint64_t requests() const;    // RequestCount plus the number of reads.
  // Updates load(). Call it once a second. Returns false if no further call is needed until the replica is active
  // again.
  bool MeasureLoad();
  std::uint64_t load() const;  // A moving average of entries and read barriers per second.

 private:
  Replica(SpaceContext& context, ReplicaSpec spec) : context_(context), spec_(std::move(spec)) {}
  Status Start(Hooks hooks);
  host::HostOptions MakeHostOptions(Done on_damage);
  void MarkActive();
  void LinkMembers();
  bool IsMajorityReachable() const;
  bool IsNeededForElection() const;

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
  std::uint64_t requests_ = 0;  // At the last MeasureLoad.
  std::uint64_t load_sum_ = 0;
  bool active_ = true;
  std::atomic<bool> proposals_paused_ = false;
  bool saving_snapshot_ = false;
  bool snapshot_saved_ = false;
  Withdrawal withdrawal_ = Withdrawal::kNone;
  Stats reported_stats_;
  LifetimeGuard lifetime_;
};

std::uint64_t RequestCount(host::GroupHost& host);  // The applied index plus the number of read barriers.
LocalHashes LocalHashesOf(const replica::Group& group);

}  // namespace quorate::spaces
