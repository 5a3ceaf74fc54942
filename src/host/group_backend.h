// GroupBackend: the way from a client's request to the group's log. Where the group's fates become etcd's errors, and
// where the member that was asked judges what only it can: whether its quota has room, and whether the cluster knows a
// command by now.
//
// Made by GroupHost. Thread rule: the group's executor thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "coord/machine_backend.h"
#include "env/clock.h"
#include "env/executor.h"
#include "env/pacer.h"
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
               members::CatchUpState& catch_up_state, env::Executor& executor, const env::Clock& clock,
               std::function<std::vector<std::string>()> problems, QuorumGuards& guards, SnapshotDownloads& downloads);
  // Delivers what watches are due, soon.
  void SetWatchPump(std::function<void()> pump) { pump_watches_ = std::move(pump); }
  // For sinks that only pass events on to other threads: a delivery of many steps takes the next when `lag` is false.
  // Who says true calls ResumeWatches later.
  void SetWatchBackpressure(std::function<bool()> sinks_lag) { sinks_lag_ = std::move(sinks_lag); }
  void set_quota_bytes(std::int64_t bytes) { quota_bytes_ = bytes; }
  bool asleep() const { return group_.asleep(); }
  bool IsLeader() const;
  const replica::Group& group() const { return group_; }
  std::set<ReplicaId> LinkedMembers() const { return guards_.LinkedMembers(); }
  bool SinksLag() const { return sinks_lag_ && sinks_lag_(); }

  // For the requests that wait for transactions across spaces.
  void OnApplied();
  void FailBlockedRequests();

  // Queries that may visit many keys in one step share time slices, so that a burst of them delays no heartbeat.
  void Read(const coord::RequestContext& context, coord::Query query,
            std::function<void(Result<coord::Answer>)> done) override;
  void ReadBarrier(const coord::RequestContext& context, std::function<void(Status)> done) override;
  void ResumeWatches() override { pump_watches_(); }
  coord::Machine& machine() override { return machine_; }
  coord::ClusterView cluster() const override;
  std::vector<coord::MemberInfo> members() const override;
  std::vector<std::string> problems() const override { return problems_(); }
  void MoveLeader(const coord::RequestContext& context, ReplicaId to, std::function<void(Status)> done) override;
  Result<std::unique_ptr<coord::SnapshotDownload>> OpenSnapshot(coord::SnapshotFormat format) override {
    return downloads_.Open(format);
  }

 private:
  struct SubmitOptions {  // of a command on its way
    std::uint64_t deadline_ns = 0;
    std::uint64_t wait_deadline_ns = 0;  // until when it may wait for held keys; 0: it has not begun to
    bool uses_quota = false;             // to what the quota counts
  };

  void ProposeAs(const coord::Identity& identity, const coord::RequestContext& context, coord::Command&& command,
                 Done&& done) override;
  void Post(std::function<void()> task) override { executor_.Post(std::move(task)); }
  void WaitForTransactions(const std::vector<coord::cross_space::AttemptId>& holders, std::uint64_t deadline_ns,
                           const Status& blocked_status, const std::function<void(Status)>& resume) override;
  void OnTokenUsed(LogIndex token, std::uint64_t ttl_ms) override { renewals_.RecordUse(token, ttl_ms); }

  std::vector<coord::MemberInfo> KnownMembers() const;  // to the cluster
  void ProposeNow(std::uint64_t deadline_ns, coord::Command&& command, Done&& done);
  bool SupportsLevel(std::uint32_t level) const;
  void ProposeIfSupported(std::uint64_t deadline_ns, coord::Command&& command, Done&& done);
  void ProposeWhenSupported(std::uint64_t deadline_ns, coord::Command&& command, int polls_left, Done&& done);
  void Submit(SubmitOptions options, coord::Command&& command, Done&& done);
  void ResubmitWhenUnlocked(SubmitOptions options, const coord::CommandOutcome& refused, Done done);
  BlockedRequests& blocked_requests();
  void WaitUntilRemoved(ReplicaId member, int polls_left, std::function<void()> done);
  bool OverQuota(std::uint64_t cost) const;
  void RaiseNoSpace(std::function<void()> done);

  const std::vector<coord::MemberInfo> startup_members_;  // at the start, by the data directory
  const ClusterId cluster_;
  const coord::PublishMember self_;
  std::int64_t quota_bytes_;  // 0 = none
  const GroupId group_id_;
  replica::Group& group_;
  coord::Machine& machine_;
  members::CatchUpState& catch_up_state_;
  env::Executor& executor_;
  const env::Clock& clock_;
  const std::function<std::vector<std::string>()> problems_;
  QuorumGuards& guards_;
  SnapshotDownloads& downloads_;
  TokenRenewals renewals_;
  env::Pacer long_reads_{executor_, clock_};
  std::function<void()> pump_watches_ = [] {};
  std::function<bool()> sinks_lag_;
  std::shared_ptr<BlockedRequests> blocked_requests_;  // null until somebody has to
  bool raising_alarm_ = false;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::host
