#include "coord/cluster/commands.h"

#include "coord/execution.h"

namespace quorate::coord {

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
