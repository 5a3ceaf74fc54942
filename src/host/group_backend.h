// GroupBackend implements coord::Backend on the local replica of a group. It proposes clients' commands to the group's
// log, and translates each replica::Fate into an etcd error. Before it proposes a command, it makes the checks that
// apply cannot make: the quota, and the growth and quorum guards. Proposals and read barriers wait until the group is
// initialized.
//
// Runs on the main thread for the system group, and on the space's strand for any other group.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/lifetime_guard.h"
#include "coord/machine_backend.h"
#include "coord/space/types.h"
#include "env/clock.h"
#include "env/executor.h"
#include "env/pacer.h"
#include "host/group_initializer.h"
#include "host/growth_guard.h"
#include "host/membership/catch_up_state.h"
#include "host/options.h"
#include "host/quorum_guards.h"
#include "host/snapshot_downloads.h"
#include "host/token_renewals.h"
#include "replica/group.h"

namespace quorate::host {

class BlockedRequests;

class GroupBackend final : public coord::MachineBackend {
 public:
  GroupBackend(const HostOptions& options, replica::Group& group, coord::Machine& machine,
               GroupInitializer& initializer, members::CatchUpState& catch_up_state, env::Executor& executor,
               const env::Clock& clock, std::function<std::vector<std::string>()> problems, QuorumGuards& guards,
               SnapshotDownloads& downloads);
  // Sets the callback that schedules the delivery of pending watch events.
  void SetWatchPump(std::function<void()> pump) { pump_watches_ = std::move(pump); }
  // Sets the check for watch sinks that forward events to other threads. A delivery that takes several steps pauses
  // while `sinks_lag` returns true. After it has returned true, its owner must call ResumeWatches later.
  void SetWatchBackpressure(std::function<bool()> sinks_lag) { sinks_lag_ = std::move(sinks_lag); }
  void set_quota_bytes(std::int64_t bytes) { quota_bytes_ = bytes; }
  // Sets the node's part of the serving state: kServing, or the reason for which the node holds its clients.
  void SetNodeState(coord::ServingState state) { node_state_ = state; }
  void SetDeleted(bool deleted) { deleted_ = deleted; }  // See coord::ServingState::kDeleted.
  coord::ServingState serving_state() const;
  // False while the replica may lack writes from before this process started.
  bool caught_up_once() const { return catch_up_state_.caught_up_once(); }
  bool asleep() const { return group_.asleep(); }
  bool IsLeader() const;
  const replica::Group& group() const { return group_; }
  GrowthGuard& growth_guard() { return growth_guard_; }
  Freshness& freshness() { return freshness_; }
  coord::NodeRole role() const { return role_; }  // This node's role. Meaningful only in the system group.
  const PeerTable& peers() const { return guards_.peers(); }
  bool SinksLag() const { return sinks_lag_ && sinks_lag_(); }

  // Proposes a change of members that the server itself has decided on, under the server's identity. The change passes
  // the same guard as a client's, except that an addition needs only a working majority. `done` gets OK only if the
  // change was applied and succeeded. It is never called from inside this call.
  void ChangeMembers(coord::CommandBody change, std::function<void(Status)> done);
  // Transfers leadership to the voter `to`. If the guard refuses that voter, waits briefly for it to become fit.
  void TransferLeadership(ReplicaId to, std::uint64_t deadline_ns, std::function<void(Status)> done);

  // OnApplied rechecks the requests that wait for a cross-space transaction. FailBlockedRequests fails them
  // permanently, and also the requests that wait for the group's initialization.
  void OnApplied();
  void FailBlockedRequests();

  // Queries that may visit many keys in one step share time slices, so that a burst of them delays no heartbeat.
  void Read(const coord::RequestContext& context, coord::Query&& query,
            std::function<void(Result<coord::Answer>)> done) override;
  void ReadBarrier(const coord::RequestContext& context, std::function<void(Status)> done) override;
  void ResumeWatches() override { pump_watches_(); }
  coord::Machine& machine() override { return machine_; }
  coord::ClusterView cluster() const override;
  std::vector<coord::MemberInfo> members() const override;
  std::vector<std::string> problems() const override;
  void MoveLeader(const coord::RequestContext& context, ReplicaId to, std::function<void(Status)> done) override;
  Result<std::unique_ptr<coord::SnapshotDownload>> OpenSnapshot(coord::SnapshotFormat format) override;

 private:
  struct SubmitOptions {
    std::uint64_t deadline_ns = 0;
    std::uint64_t wait_deadline_ns = 0;  // Limits the wait for intent locks. Zero until the command first blocks.
    bool uses_quota = false;             // The command adds data that counts against the quota.
  };

  void ProposeAs(const coord::Identity& identity, const coord::RequestContext& context, coord::Command&& command,
                 Done&& done) override;
  void Post(std::function<void()> task) override { executor_.Post(std::move(task)); }
  std::uint64_t NowNs() const override { return clock_.MonotonicNs(); }
  void WaitForTransactions(const std::vector<coord::cross_space::AttemptId>& holders, std::uint64_t deadline_ns,
                           const Status& blocked_status, const std::function<void(Status)>& resume) override;
  void OnTokenUsed(LogIndex token, std::uint64_t ttl_ms) override { renewals_.RecordUse(token, ttl_ms); }

  std::vector<coord::MemberInfo> KnownMembers() const;  // As published to the cluster.
  void ProposeNow(std::uint64_t deadline_ns, coord::Command&& command, Done&& done);
  void ProposeWhenReady(std::uint64_t deadline_ns, Requester requester, coord::Command&& command, Done&& done);
  void ProposeIfSafe(std::uint64_t deadline_ns, Requester requester, coord::Command&& command, Done&& done);
  std::uint64_t NewPeerMark();
  int GuardPollsUntil(std::uint64_t deadline_ns) const;
  void PollGuard(int polls_left, std::function<bool()> is_decided, std::function<void(Status)> done);
  std::uint64_t CapDeadline(std::uint64_t deadline_ns) const;
  void RefuseGrowth(std::uint64_t deadline_ns, const GrowthGuard::Verdict& verdict, coord::Command&& command,
                    Done&& done);
  void SubmitIfRetry(std::uint64_t deadline_ns, const Status& refusal, coord::Command&& command, Done&& done);
  void Submit(SubmitOptions options, coord::Command&& command, Done&& done);
  void ResubmitWhenUnlocked(SubmitOptions options, const coord::CommandOutcome& refused, Done done);
  BlockedRequests& blocked_requests();
  void WaitUntilRemoved(ReplicaId member, int polls_left, std::function<void()> done);
  void RaiseNoSpace(std::function<void()> done);
  void UpdateRole();
  bool IsLearner() const;  // False for a read replica of the system group, which is never promoted.
  bool VotesOrReadsInSpace() const;

  const std::vector<coord::MemberInfo> startup_members_;  // Read from the data directory.
  const ClusterId cluster_;
  const coord::PublishMember self_;
  std::int64_t quota_bytes_;  // Zero means no limit.
  const std::uint64_t request_timeout_ns_;
  const GroupId group_id_;
  const ReplicaId replica_id_;
  const bool is_initial_voter_;
  replica::Group& group_;
  coord::Machine& machine_;
  GroupInitializer& initializer_;
  members::CatchUpState& catch_up_state_;
  env::Executor& executor_;
  const env::Clock& clock_;
  const std::function<std::vector<std::string>()> problems_;
  QuorumGuards& guards_;
  SnapshotDownloads& downloads_;
  GrowthGuard growth_guard_;
  TokenRenewals renewals_;
  const std::shared_ptr<BoundedReadCounts> bounded_reads_;
  Freshness freshness_{group_, executor_, clock_, *bounded_reads_};
  coord::NodeRole role_ = coord::NodeRole::kRegular;
  std::size_t read_replicas_ = 0;
  bool has_published_ = false;  // The member table names this node, so the store holds a state that it once served.
  std::pair<std::uint64_t, std::uint64_t> role_read_at_;  // The change counts of the space and member tables.
  env::Pacer long_reads_{executor_, clock_};
  std::function<void()> pump_watches_ = [] {};
  std::function<bool()> sinks_lag_;
  std::shared_ptr<BlockedRequests> blocked_requests_;  // Created on first use.
  coord::ServingState node_state_ = coord::ServingState::kServing;
  bool deleted_ = false;
  bool raising_alarm_ = false;
  bool last_barrier_passed_ = true;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::host
