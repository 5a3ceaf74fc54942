#include "host/group_host.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "coord/cluster/feature_level.h"
#include "coord/cluster/history.h"
#include "coord/space/types.h"
#include "host/auto_compaction.h"
#include "host/feature_level.h"
#include "host/group_backend.h"
#include "host/group_initializer.h"
#include "host/hand_over.h"
#include "host/housekeeping.h"
#include "host/membership/group_control.h"
#include "host/membership/reconfiguration.h"
#include "host/peers/reachability.h"
#include "host/quorum_guards.h"
#include "host/snapshot_check.h"
#include "host/snapshot_downloads.h"
#include "replica/member_snapshots.h"

namespace quorate::host {
namespace {

class GroupHostImpl final : public GroupHost {
 public:
  GroupHostImpl(HostOptions options, GroupServices node, HostHooks hooks, std::unique_ptr<coord::Machine> machine)
      : options_(std::move(options)),
        node_(node),
        hooks_(std::move(hooks)),
        machine_(std::move(machine)),
        wrapped_machine_(hooks_.wrap_machine ? hooks_.wrap_machine(*machine_) : nullptr) {}

  Status Init() {
    CHECK(hooks_.peers != nullptr);
    if (options_.observe_changes) {
      const std::string space = options_.is_space_group() ? options_.self.name : std::string(coord::kDefaultSpace);
      machine_->SetChangeObserver(options_.observe_changes(options_.group.group, space));
    }
    ASSIGN_OR_RETURN(group_, replica::Group::Start(MakeGroupOptions(), node_.log, node_.transport, node_.executor,
                                                   node_.clock, wrapped_machine_ ? *wrapped_machine_ : *machine_));
    control_.emplace(*group_, peers());
    catch_up_state_.emplace(*group_, hooks_.on_caught_up);
    initializer_.emplace(options_, hooks_, *group_, *machine_, node_.executor, node_.clock,
                         [this] { catch_up_state_->Poll(); });
    quorum_guards_.emplace(*group_, *machine_, hooks_, [this] { return control_->CaughtUp(); });
    replica::SnapshotMaker backup_maker = MakeSnapshotMaker();
    if (options_.parent_cluster) backup_maker.cluster = options_.parent_cluster;
    downloads_.emplace(std::move(backup_maker), *group_, *machine_, node_.executor, node_.clock, hooks_.open_etcd_file);
    backend_.emplace(options_, *group_, *machine_, *initializer_, *catch_up_state_, node_.executor, node_.clock,
                     hooks_.problems, *quorum_guards_, *downloads_);
    reconfiguration_.emplace(self(), *control_);
    level_raiser_.emplace(options_, *backend_, node_.clock, [this] { return CommonFeatureLevel(); });
    if (options_.feature_level_delay_ns != 0)
      quorum_guards_->SetLevelRaiseValidator(
          [this](std::uint32_t level) { return level_raiser_->ValidateRaise(level); });
    SetAutoCompaction(options_.auto_compaction);
    housekeeping_.emplace(options_, *backend_, *catch_up_state_, node_.executor, node_.clock, [this] { Tick(); });
    backend_->SetWatchPump([this] {
      if (housekeeping_) housekeeping_->PumpSoon();  // Close destroys it before the backend.
    });
    return Status::Ok();
  }

  GroupBackend& backend() override { return *backend_; }
  coord::Machine& machine() override { return *machine_; }
  replica::Group& group() override { return *group_; }
  PeerTable& peers() override { return *hooks_.peers; }
  members::CatchUpState& catch_up_state() override { return *catch_up_state_; }
  bool initialized() const override { return initializer_->initialized(); }
  const FeatureLevelRaiser& feature_level() const override { return *level_raiser_; }

  void SetAutoCompaction(CompactionPolicy policy) override {
    if (auto_compaction_ && auto_compaction_->policy() == policy) return;  // Keeps the known ages of the revisions.
    auto_compaction_.emplace(policy, [this](Revision revision) { Compact(revision); });
  }

  void Stop(std::uint64_t timeout_ns, std::function<void(Status)> done) override {
    HandOver(
        *group_, node_.executor, node_.clock, timeout_ns,
        [this, done = std::move(done)]() mutable { machine_->FlushAll(std::move(done)); }, options_.is_space_group());
  }

  void Close() override {
    backend_->FailBlockedRequests();
    backend_->freshness().Stop();
    housekeeping_.reset();
    group_.reset();
  }

 private:
  ReplicaId self() const { return options_.group.core.self; }

  replica::SnapshotMaker MakeSnapshotMaker() const {
    return {options_.cluster,
            options_.group.group,
            self(),
            node_.log.incarnation(),
            [this] { return machine_->feature_level(); },
            [](std::uint64_t level) { return coord::FeatureLevel::CheckKnown(level, coord::kFeatureLevelMax); },
            &node_.disk,
            [this] { return machine_->history().id(); }};
  }

  replica::GroupOptions MakeGroupOptions() {
    replica::GroupOptions options = options_.group;
    options.make_snapshots = [this](replica::SnapshotHost& host, replica::StateMachine& machine) {
      replica::MemberSnapshotsOptions snapshots{MakeSnapshotMaker(), options_.sender, options_.receiver};
      snapshots.receiver.content_check = MakeStateHashCheck;
      return replica::MakeMemberSnapshots(snapshots, node_.disk, node_.executor, node_.clock, host, machine);
    };
    options.memory_left_bytes = [this] { return options_.memory_left_bytes->load(std::memory_order_relaxed); };
    options.wall_time_of = coord::WallTimeOf;
    // The leader delays new proposals while too much applied data is not yet flushed.
    options.hold = [this] { return machine_->backlogged() || (options_.group.hold && options_.group.hold()); };
    options.may_sleep = [this] {
      const bool caught_up_or_leaderless = catch_up_state_->caught_up() || !group_->leadership().leader;
      return caught_up_or_leaderless && !initializer_->has_waiting_requests() &&
             (!options_.group.may_sleep || options_.group.may_sleep());
    };
    options.fitness_to_lead = [this](ReplicaId voter, const std::vector<ReplicaId>& voters) {
      return Reachability::Current(peers()).FitnessToLead(voter, voters);
    };
    options.on_wake = [this] {
      if (housekeeping_) housekeeping_->OnWake();
    };
    options.on_applied = [this] {
      housekeeping_->OnApplied();
      initializer_->Poll();
      FlushNewHistoryId();
      backend_->OnApplied();
      hooks_.on_applied();
    };
    return options;
  }

  // After a restart, the peer handshake needs the id before any leader has confirmed the log.
  void FlushNewHistoryId() {
    if (options_.is_space_group()) return;
    const std::uint64_t id = machine_->history().id();
    if (std::exchange(history_id_, id) != id) machine_->FlushAll([](const Status&) {});
  }

  void Tick() {
    if (!options_.is_space_group()) peers().SetMembers(backend_->members());
    initializer_->Poll();
    if (!backend_->asleep()) {
      if (initializer_->initialized()) catch_up_state_->Poll();
      hooks_.periodic_tasks();
    }
    auto_compaction_->Tick(node_.clock.MonotonicNs(), machine_->revision(), machine_->compact_revision(),
                           backend_->cluster().leader == self());
    if (options_.is_space_group() || !catch_up_state_->caught_up()) return;
    // The remaining tasks act on the member table, so they run only while the table is current.
    level_raiser_->Tick();
    if (options_.follows_member_table) reconfiguration_->Tick(machine_->members());
  }

  // Covers all members that take part in consensus, including those that are leaving.
  FeatureLevelRaiser::MemberSupport CommonFeatureLevel() const {
    FeatureLevelRaiser::MemberSupport support{options_.feature_level_max};
    const consensus::Membership& members = group_->membership();
    for (const auto* ids : {&members.voters, &members.outgoing, &members.learners}) {
      for (const ReplicaId id : *ids) {
        if (id == self()) continue;
        support.level = std::min(support.level, hooks_.max_feature_level(id));
        support.all_linked = support.all_linked && hooks_.peers->IsLinked(id);
      }
    }
    return support;
  }

  void Compact(Revision revision) {
    coord::RequestContext context;
    context.who = coord::ServerIdentity();
    backend_->Propose(context, coord::Command{{}, coord::CompactRequest{revision}},
                      [revision, quiet = options_.is_space_group()](const auto& outcome) {
                        if (!quiet && outcome.ok() && outcome->status.ok())
                          LogInfo("compacted the revisions before " + std::to_string(revision));
                      });
  }

  const HostOptions options_;
  const GroupServices node_;
  const HostHooks hooks_;
  const std::unique_ptr<coord::Machine> machine_;
  const std::unique_ptr<replica::StateMachine> wrapped_machine_;  // If null, the group uses machine_ directly.
  std::uint64_t history_id_ = machine_->history().id();
  std::unique_ptr<replica::Group> group_;
  std::optional<members::GroupControl> control_;
  std::optional<members::CatchUpState> catch_up_state_;
  std::optional<GroupInitializer> initializer_;
  std::optional<QuorumGuards> quorum_guards_;
  std::optional<SnapshotDownloads> downloads_;
  std::optional<GroupBackend> backend_;
  std::optional<members::Reconfiguration> reconfiguration_;
  std::optional<FeatureLevelRaiser> level_raiser_;
  std::optional<AutoCompaction> auto_compaction_;
  std::optional<Housekeeping> housekeeping_;
};

}  // namespace

Result<std::unique_ptr<GroupHost>> GroupHost::Start(HostOptions options, GroupServices node, HostHooks hooks,
                                                    std::unique_ptr<coord::Machine> machine) {
  auto host = std::make_unique<GroupHostImpl>(std::move(options), node, std::move(hooks), std::move(machine));
  RETURN_IF_ERROR(host->Init());
  return std::unique_ptr<GroupHost>(std::move(host));
}

}  // namespace quorate::host
