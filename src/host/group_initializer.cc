#include "host/group_initializer.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "consensus/quorum.h"
#include "coord/cluster/history.h"
#include "coord/errors.h"
#include "host/revision_bump.h"

namespace quorate::host {

GroupInitializer::GroupInitializer(const HostOptions& options, const HostHooks& hooks, replica::Group& group,
                                   const coord::Machine& machine, env::Executor& executor, const env::Clock& clock,
                                   std::function<void()> on_initialized)
    : options_(options),
      hooks_(hooks),
      group_(group),
      machine_(machine),
      executor_(executor),
      clock_(clock),
      on_initialized_(std::move(on_initialized)) {
  initialized_ = IsStateInitialized();
}

bool GroupInitializer::LacksHistoryId() const {
  return machine_.feature_level() >= coord::kHistoryLevel && machine_.history().id() == 0;
}

bool GroupInitializer::IsStateInitialized() const {
  if (machine_.feature_level() < coord::kFeatureLevelFloor || LacksHistoryId()) return false;
  if (!options_.is_space_group()) return !options_.follows_member_table || !machine_.members().empty();

  // A cluster that is held at the floor has no command that raises the revision.
  const bool is_restored = machine_.history().PendingRestore(machine_.revision()).has_value();
  return !is_restored || hooks_.cluster_level() == coord::kFeatureLevelFloor;
}

void GroupInitializer::WhenInitialized(std::uint64_t deadline_ns, std::function<void(Status)> resume) {
  CHECK(!initialized_);
  waiting_.push_back({deadline_ns, std::move(resume)});
  if (stopped_) {
    FailRequestsDueBy(UINT64_MAX);
    return;
  }

  group_.Wake();
  if (!problem_.ok()) FailRequestsDueBy(UINT64_MAX);  // A client that gave up first would never learn the cause.
  if (waiting_.size() <= 1) executor_.Post(lifetime_.Guard([this] { Poll(); }));
}

void GroupInitializer::Stop() {
  stopped_ = true;
  FailRequestsDueBy(UINT64_MAX);
}

void GroupInitializer::Poll() {
  if (stopped_) return;
  if (!initialized_ && IsStateInitialized()) {
    executor_.Post(lifetime_.Guard([this] { ReleaseRequests(); }));  // The group may be in the middle of a step.
    return;
  }
  FailRequestsDueBy(clock_.MonotonicNs());
  if (proposing_ || !ShouldPropose()) return;

  proposing_ = true;
  executor_.Post(lifetime_.Guard([this] {
    if (stopped_) return;
    group_.ReadBarrier(0, lifetime_.Guard([this](replica::Fate fate) {
      proposing_ = false;
      if (fate == replica::Fate::kApplied && !stopped_ && ShouldPropose()) Propose();
    }));
  }));
}

bool GroupInitializer::ShouldPropose() const {
  if (initialized_ ? !LacksHistoryId() : IsStateInitialized()) return false;
  const std::optional<ReplicaId> leader = group_.leadership().leader;
  if (!leader) return false;
  if (*leader == options_.group.core.self) return true;
  return !options_.is_space_group() && hooks_.max_feature_level(*leader) == coord::kFeatureLevelFloor;
}

std::uint32_t GroupInitializer::TargetLevel() const {
  const std::uint32_t current = machine_.feature_level();
  if (initialized_) return current;
  if (options_.is_space_group()) return hooks_.cluster_level() == 0 ? 0 : std::max(current, hooks_.cluster_level());

  const bool is_new_cluster = machine_.members().empty() || options_.has_converted_data;
  std::uint32_t level = is_new_cluster ? options_.feature_level_max : coord::kFeatureLevelFloor;
  for (const ReplicaId member : consensus::AllReplicas(group_.membership())) {
    const std::uint32_t supported = member == options_.group.core.self ? 0 : hooks_.max_feature_level(member);
    if (supported != 0) level = std::min(level, supported);
  }
  return std::max(current, level);
}

Result<Revision> GroupInitializer::TargetRevision() const {
  const std::optional<coord::RestoreMark> mark = machine_.history().PendingRestore(machine_.revision());
  if (!mark) return Revision{0};

  const std::int64_t now_ns = clock_.WallNs();
  RETURN_IF_ERROR(CheckClockForBump(mark->source_revision, mark->written_ns, now_ns));
  return mark->source_revision + BumpFromClock(mark->source_revision, mark->written_ns, now_ns);
}

void GroupInitializer::Propose() {
  coord::RaiseFeatureLevel raise{TargetLevel(), {}};
  if (raise.level == 0) return;
  if (options_.follows_member_table) {
    for (const coord::MemberInfo& member : options_.startup_members)
      raise.members.push_back({member.id, member.name, member.peer_urls});
  }

  coord::Command command{{}, raise};
  if (raise.level >= coord::kHistoryLevel) {
    const Result<Revision> revision = TargetRevision();
    if (!revision.ok()) {
      if (problem_.ok()) LogError("the restored data cannot be served: " + revision.status().message());
      problem_ = Status::Unavailable("quorate: the restored data cannot be served: " + revision.status().message());
      return;
    }
    // The seed is drawn at random for each start of a replica.
    command.body = coord::BeginHistory{raise, options_.group.core.seed | 1, *revision};
  } else if (machine_.history().PendingRestore(machine_.revision())) {
    LogWarn("at feature level " + std::to_string(raise.level) +
            ", the restored revision stays at the time of the backup. If the data was restored or recovered before, "
            "restore it again with --bump-revision");
  }
  if (!options_.is_space_group() && raise.level > machine_.feature_level())
    LogInfo("raising the cluster to feature level " + std::to_string(raise.level));

  command.envelope.group = options_.group.group;
  command.envelope.auth_revision = coord::ServerIdentity().auth_revision;
  proposing_ = true;
  group_.Propose(coord::EncodeCommand(command), 0,
                 lifetime_.Guard([this](const replica::ProposeResult&) { proposing_ = false; }));
}

void GroupInitializer::ReleaseRequests() {
  if (initialized_ || stopped_) return;
  initialized_ = true;
  problem_ = {};
  for (const WaitingRequest& request : std::exchange(waiting_, {})) request.resume(Status::Ok());
  on_initialized_();
}

void GroupInitializer::FailRequestsDueBy(std::uint64_t time_ns) {
  if (waiting_.empty()) return;
  const Status error = problem_.ok() ? coord::errors::NoLeader() : problem_;
  for (WaitingRequest& request : std::exchange(waiting_, {})) {
    if (request.deadline_ns > time_ns) {
      waiting_.push_back(std::move(request));
    } else {
      executor_.Post([resume = std::move(request.resume), error] { resume(error); });
    }
  }
}

}  // namespace quorate::host
