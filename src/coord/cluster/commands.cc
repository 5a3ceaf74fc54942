#include "coord/cluster/commands.h"

#include "coord/consul/indexes.h"
#include "coord/errors.h"
#include "coord/execution.h"

namespace quorate::coord {
namespace {

// Does to a running state what a restore does to the rows of a snapshot (host/restore_rows.h).
void SkipToRevision(Revision at_least, const Execution& run) {
  const Revision revision = run.state.timeline->AllocateRevisionAtLeast(at_least);
  run.keys().Compact(revision);
  run.state.locks.RaiseTokenBound(revision);
  consul::RaiseIndexes(*run.state.consul, static_cast<consul::Index>(revision));

  // A resumed watch may be waiting for one of the skipped revisions. This tells it that they are compacted.
  run.watches.Rebase(*run.state.timeline);
}

}  // namespace

Result<PublishMemberResponse> Execute(const PublishMember& member, const Execution& run) {
  return run.state.members.Publish(member, run.state.level.now());
}

Result<RaiseFeatureLevelResponse> Execute(const RaiseFeatureLevel& raise, const Execution& run) {
  FeatureLevel& level = run.state.level;
  const bool enables_members = level.now() < kMembersLevel && raise.level >= kMembersLevel;
  level.Raise(raise.level);
  if (enables_members || (level.now() >= kMembersLevel && run.state.members.empty()))
    run.state.members.Enter(raise.members);
  return RaiseFeatureLevelResponse{level.now()};
}

Result<RaiseFeatureLevelResponse> Execute(const BeginHistory& begin, const Execution& run) {
  constexpr Revision kRevisionMax = Revision{7} << 60;  // Above every restored revision, and far from an overflow.
  if (begin.raise.level < kHistoryLevel || begin.id == 0 || begin.revision > kRevisionMax) return errors::NotCapable();

  History& history = run.state.history;
  if (history.id() == 0) {
    if (history.PendingRestore(run.state.timeline->revision())) SkipToRevision(begin.revision, run);
    history.Begin(begin.id);
  }
  return Execute(begin.raise, run);
}

Result<MembersResponse> Execute(const AddMember& add, const Execution& run) {
  // Learners that the server itself adds are ZooKeeper observers, and etcd's limit on learners does not apply to them.
  const bool observer = run.envelope.auth_revision == kServerAuthRevision && run.state.level.now() >= kZnodesLevel;
  // The limit does not apply in a cluster with spaces either, where few nodes need to vote in the system group.
  if (observer || !run.state.spaces.all().empty()) return run.state.members.Execute(add, std::nullopt);
  // Read replicas do not count. Their roles are set before they are added.
  return run.state.members.Execute(add, run.state.spaces.policy().CountNeverVoting());
}
Result<MembersResponse> Execute(const RemoveMember& remove, const Execution& run) {
  return run.state.members.Execute(remove);
}
Result<MembersResponse> Execute(const UpdateMember& update, const Execution& run) {
  return run.state.members.Execute(update);
}
Result<MembersResponse> Execute(const PromoteMember& promote, const Execution& run) {
  return run.state.members.Execute(promote);
}
Result<MembersResponse> Execute(const ReplaceMember& replace, const Execution& run) {
  return run.state.members.Execute(replace);
}

Result<AlarmResponse> Execute(const AlarmRequest& request, const Execution& run) {
  return run.state.alarms.Execute(request);
}

}  // namespace quorate::coord
