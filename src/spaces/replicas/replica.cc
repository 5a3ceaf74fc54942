#include "spaces/replicas/replica.h"

#include <algorithm>
#include <utility>

#include "base/bug.h"
#include "base/time_units.h"
#include "consensus/quorum.h"
#include "coord/auth/auth.h"
#include "coord/errors.h"
#include "coord/znode/tree.h"
#include "host/peers/reachability.h"
#include "store/sweeper.h"

namespace quorate::spaces {
namespace {

constexpr std::uint64_t kClockFreshnessNs = kSecond;
constexpr std::uint64_t kLoadSeconds = 8;  // The window of the moving average.

host::CompactionPolicy CompactionPolicyOf(const coord::SpaceOverrides& overrides, host::CompactionPolicy of_node) {
  using enum coord::SpaceOverrides::Compaction;
  using Mode = host::CompactionPolicy::Mode;
  if (overrides.compaction == kAsNode) return of_node;
  if (overrides.compaction == kOff) return {};
  return {overrides.compaction == kPeriodic ? Mode::kPeriodic : Mode::kRevision, overrides.compaction_retention};
}

}  // namespace

Result<std::unique_ptr<Replica>> Replica::Open(SpaceContext& context, ReplicaSpec spec, Hooks hooks) {
  std::unique_ptr<Replica> replica(new Replica(context, std::move(spec)));
  RETURN_IF_ERROR(replica->Start(std::move(hooks)));
  return replica;
}

Status Replica::Start(Hooks hooks) {
  const host::NodeServices& node = context_.node;
  env::Executor& executor = strand_->executor();
  wal::Journal& log = strand_->movable() ? static_cast<wal::Journal&>(log_) : node.log;
  ASSIGN_OR_RETURN(engine_, context_.store.OpenOn(executor, spec_.group, node.log.first(spec_.group)));
  coord::MachineOptions machine_options = context_.options.machine;
  machine_options.group = spec_.group;
  ASSIGN_OR_RETURN(std::unique_ptr<coord::Machine> machine, coord::Machine::Open(std::move(machine_options), *engine_));

  on_activity_ = std::move(hooks.on_activity);
  host::HostHooks host_hooks;
  host_hooks.peers = &context_.system_group.peers();
  host_hooks.cluster_level = [&system_group = context_.system_group] {
    return system_group.initialized() ? system_group.machine().feature_level() : 0;
  };
  host_hooks.on_applied = [this, on_applied = std::move(hooks.on_applied)] {
    applied_at_ns_ = context_.now_ns();
    MarkActive();
    strand_->offloaded() ? on_applied_offloaded_() : on_applied(*this);
  };
  host_hooks.periodic_tasks = [this] {
    MarkActive();
    LinkMembers();
    if (!strand_->offloaded()) reconciler_->Tick();
  };
  host_hooks.open_etcd_file = context_.options.open_etcd_file;
  if (context_.options.observe)
    host_hooks.wrap_machine = [this](coord::Machine& own_machine) {
      return context_.options.observe(spec_, own_machine);
    };
  ASSIGN_OR_RETURN(host_, host::GroupHost::Start(MakeHostOptions(std::move(hooks.on_damage)),
                                                 {log, links_, node.disk, executor, node.clock}, std::move(host_hooks),
                                                 std::move(machine)));
  reconciler_.emplace(context_, *this);
  links_.Start(&host_->group());
  for (const ReplicaId voter : spec_.voters) links_.AddPeer(voter);
  return Status::Ok();
}

host::HostOptions Replica::MakeHostOptions(Done on_damage) {
  host::HostOptions options = context_.options.host;
  options.parent_cluster = options.cluster;
  options.cluster = ClusterId(spec_.group.value);
  options.self = {MemberIdOf(context_.self), spec_.name, {}, {}};
  replica::GroupOptions& group = options.group;
  group.group = spec_.group;
  group.protocol = spec_.protocol;
  group.core.self = spec_.self;
  group.core.initial = {spec_.voters, {}, {}};
  group.core.seed = context_.random.Next();
  group.hold = [this] { return proposals_paused_.load(std::memory_order_relaxed); };
  group.may_sleep = [this] {
    if (!host_->group().leadership().leader) return !IsNeededForElection();
    return !is_leader() || (!strand_->offloaded() && IsMajorityReachable() && !reconciler_->HasWork());
  };
  group.on_failure = [this, on_damage = std::move(on_damage)](const Status& reason) {
    strand_->ReturnToMain(std::bind_front(
        reason.code() == StatusCode::kDataLoss ? on_damage : context_.options.host.group.on_failure, reason));
  };
  if (group.on_forgetful) {
    group.on_forgetful = [this](ReplicaId peer) {
      strand_->ReturnToMain(
          std::bind_front(context_.options.host.group.on_forgetful, MemberIdOf(context_.NodeOf(peer))));
    };
  }
  return options;
}

void Replica::MarkActive() {
  if (!std::exchange(active_, true) && !strand_->offloaded()) on_activity_(*this);
}

void Replica::LinkMembers() {
  for (const ReplicaId member : consensus::AllReplicas(host_->group().membership())) links_.AddPeer(member);
}

void Replica::OnRowChanged(const coord::Space& space) {
  strand_->Reclaim();
  quota_bytes_ = space.quota_bytes;
  host_->backend().set_quota_bytes(space.quota_bytes);
  host_->SetAutoCompaction(CompactionPolicyOf(space.overrides, context_.options.host.auto_compaction));
  reconciler_->OnRowChanged(space);
  for (const auto* replicas : {&space.desired, &space.leaving, &space.readers}) {
    for (const ReplicaId replica : *replicas) links_.AddPeer(replica);
  }
  if (reconciler_->HasWork() && !QUORATE_BUG(spaces_quiesced_leader_misses_a_move)) host_->group().Wake();
}

bool Replica::IsMajorityReachable() const {
  const std::vector<ReplicaId>& voters = host_->group().membership().voters;
  return 2 * std::ranges::count_if(voters, [this](ReplicaId voter) { return context_.IsReachable(voter); }) >
         std::ssize(voters);
}

// Wakes the group only if the silent node is its leader or a majority is unreachable.
void Replica::OnPeerSilent(NodeId node) {
  replica::Group& group = host_->group();
  const ReplicaId leader = group.leadership().leader.value_or(ReplicaId());
  if (coord::IsSameNode(leader, node) || !IsMajorityReachable()) group.Wake();
}

// A replica that cannot win an election may still decide one. A candidate yields to an equal rival only as its ticks
// pass, so a quiesced candidate would refuse forever the only voter that reaches a quorum.
bool Replica::IsNeededForElection() const {
  return host::Reachability::Current(context_.peers()).PeerMayReachQuorum(host_->group().membership()) &&
         !QUORATE_BUG(spaces_candidate_quiesces);
}

void Replica::OnPeerReachChanged() {
  replica::Group& group = host_->group();
  if (group.asleep() && !group.leadership().leader && IsNeededForElection()) group.Wake();
}

bool Replica::is_voter() const {
  const consensus::Membership& members = host_->group().membership();
  if (members.voters.empty()) return std::ranges::binary_search(spec_.voters, spec_.self);  // No membership yet.
  return consensus::IsVoter(members, spec_.self);
}

bool Replica::is_reader() const {
  return std::ranges::binary_search(host_->machine().spaces().desired_config().readers, spec_.self);
}

bool Replica::is_serving() const {
  const coord::ServingState state = host_->backend().serving_state();
  if (coord::HasSteppedAside(state) && QUORATE_BUG(degraded_node_keeps_forwarders))
    return is_voter() && !host_->group().installing();
  return coord::RulesOf(state).forwarded_requests;
}

void Replica::Withdraw(Withdrawal reason) {
  withdrawal_ = reason;
  host_->backend().SetDeleted(reason == Withdrawal::kDeleted);
  if (reason == Withdrawal::kDiverged) host_->group().Quarantine();
}

bool Replica::is_leader() const {
  return host_->group().leadership().role == consensus::Role::kLeader;
}

coord::ClusterView Replica::view() const {
  coord::ClusterView view = host_->backend().cluster();
  view.leader = MemberIdOf(context_.NodeOf(view.leader));
  view.self_is_learner = false;
  // The clients of a space stay, because their route moves to another replica.
  view.serving_state = coord::ServingState::kServing;
  return view;
}

void Replica::MoveLeader(NodeId to_node, std::uint64_t deadline_ns, Done done) {
  const ReplicaId to = coord::ReplicaOnNode(to_node, host_->group().membership().voters);
  host_->backend().TransferLeadership(to, deadline_ns, std::move(done));
}

void Replica::WithFreshClock(Done done) {
  if (context_.now_ns() < applied_at_ns_ + kClockFreshnessNs || !host_->machine().HasChores()) return done({});
  ProposeAsServer(host_->backend(), coord::AdvanceTime{}, std::move(done));
}

void Replica::SaveFinalSnapshot(Done done) {
  if (snapshot_saved_ || saving_snapshot_)
    return done(snapshot_saved_ ? Status() : Status::Unavailable("it is being saved"));
  saving_snapshot_ = true;
  context_.options.save_final_snapshot(*this, [this, done = std::move(done)](const Status& status) {
    saving_snapshot_ = false;
    snapshot_saved_ = status.ok();
    done(status);
  });
}

// ---- offloading

bool Replica::IsSteady() const {
  return is_serving() && host_->catch_up_state().caught_up() && !saving_snapshot_ && reconciler_->IsConverged();
}

void Replica::Offload(env::Executor& reactor, std::function<void()> on_applied) {
  reported_stats_ = CollectStats();
  on_applied_offloaded_ = std::move(on_applied);
  strand_->Offload(reactor);
}

void Replica::RunOnHost(std::function<void(host::GroupHost&)> task) {
  strand_->RunOnStrand(lifetime_.Guard([this, task = std::move(task)] { task(*host_); }));
}

// ---- statistics

namespace {

std::uint64_t RequestCountFromStatus(const replica::GroupStatus& status) {
  return status.applied.value + status.read_barriers;
}

}  // namespace

std::uint64_t RequestCount(host::GroupHost& host) {
  return RequestCountFromStatus(host.group().status());
}

Replica::Stats Replica::CollectStats() const {
  const replica::GroupStatus status = host().group().status();
  const coord::Machine& machine = host_->machine();
  return {{.group = spec_.group,
           .replica = spec_.self,
           .is_leader = is_leader(),
           .is_serving = is_serving(),
           .quiesced = status.asleep,
           .alarmed = !machine.alarms().empty(),
           .term = status.leadership.ballot.number,
           .applied = status.applied,
           .revision = machine.revision(),
           .size_bytes = machine.size_bytes(),
           .problem = ProblemOf(host_->backend().serving_state()),
           .contents = machine.contents(),
           .resident_bytes = machine.memory().state_bytes()},
          strand_->offloaded() ? LocalHashesOf(host_->group()) : LocalHashes(),
          host_->catch_up_state().caught_up(),
          machine.backlog_bytes(),
          RequestCountFromStatus(status),
          reads_,
          machine.memory(),
          host_->catch_up_state().caught_up_once(),
          machine.auth().enabled(),
          host_->machine().znodes().tree().HasAcls(),
          host_->backend().freshness().complete_until_ns(),
          host_->machine().sweeper().dead_bytes()};
}

Replica::Stats Replica::stats() const {
  Stats stats = strand_->offloaded() ? reported_stats_ : CollectStats();
  stats.load = load();
  return stats;
}

LocalHashes LocalHashesOf(const replica::Group& group) {
  const consensus::Membership& members = group.membership();
  return {group.StateHashes(), members.outgoing.empty() ? members.voters : std::vector<ReplicaId>(),
          group.status().contradicted_at};
}

LocalHashes Replica::hashes() const {
  return strand_->offloaded() ? reported_stats_.hashes : LocalHashesOf(host_->group());
}

std::uint64_t Replica::backlog_bytes() const {
  return strand_->offloaded() ? reported_stats_.backlog_bytes : host_->machine().backlog_bytes();
}

std::uint64_t Replica::dead_bytes() const {
  return strand_->offloaded() ? reported_stats_.dead_bytes : host_->machine().sweeper().dead_bytes();
}

std::uint64_t Replica::requests() const {
  return strand_->offloaded() ? reported_stats_.requests + reported_stats_.reads : RequestCount(*host_) + reads_;
}

// Entries that the replica applies while it catches up do not count as load.
bool Replica::MeasureLoad() {
  const std::uint64_t before = requests_;
  if (strand_->offloaded()) {
    requests_ = reported_stats_.requests;
  } else if (std::exchange(active_, false)) {
    requests_ = is_serving() && host_->catch_up_state().caught_up() ? RequestCount(*host_) : 0;
  }
  load_sum_ = load_sum_ * (kLoadSeconds - 1) / kLoadSeconds + (before == 0 || requests_ == 0 ? 0 : requests_ - before);
  return strand_->offloaded() || load_sum_ != 0;
}

std::uint64_t Replica::load() const {
  return load_sum_ / kLoadSeconds;
}

}  // namespace quorate::spaces
