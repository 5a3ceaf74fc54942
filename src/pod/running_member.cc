#include "pod/running_member.h"

#include <algorithm>
#include <csignal>
#include <utility>

#include "base/log.h"
#include "coord/auth/types.h"
#include "coord/command.h"
#include "coord/space/space_table.h"
#include "host/group_host.h"
#include "node/membership/join.h"

namespace quorate::cli::kubernetes {
namespace {

constexpr std::chrono::milliseconds kAddressUpdateInterval(300);

MembershipState ReadMembershipState(host::GroupHost& host, const std::set<ReplicaId>& connected_peers) {
  const coord::ClusterView view = host.backend().cluster();
  const consensus::Membership& membership = host.group().membership();
  MembershipState state;
  state.has_leader = static_cast<bool>(view.leader);
  state.is_leader = view.leader == view.self && host.catch_up_state().caught_up();
  state.in_joint_config = !membership.outgoing.empty();
  for (const server::Member& member : server::AddressesOf(host.backend().members()))
    state.members[member.id] = member.peer;
  for (const ReplicaId id : host.machine().removed_members()) state.removed.insert(id);
  state.voters = {membership.voters.begin(), membership.voters.end()};
  state.reachable = connected_peers;
  state.reachable.insert(view.self);
  return state;
}

coord::CommandBody CommandFor(const MemberChange& change, const std::string& url) {
  if (!change.to_add) return coord::RemoveMember{change.to_remove};
  if (!change.to_remove) return coord::AddMember{change.to_add, {url}, false};
  return coord::ReplaceMember{change.to_remove, change.to_add, {url}};
}

bool HasSpaceReplicas(const coord::SpaceTable& table, ReplicaId member) {
  return std::ranges::any_of(
      table.all(), [member](const auto& entry) { return bool(coord::ReplicaOnNode(member, entry.second.placed())); });
}

}  // namespace

Status RunningMember::Run() {
  server::ServeConfig config = pod_.config;
  config.data_dir = pod_.volume.Path(Volume::kMember);
  server::NodeParts parts;
  parts.on_chores = [this](host::GroupHost& host, const std::set<ReplicaId>& connected_peers) {
    OnPeriodicTasks(host, connected_peers);
  };
  parts.while_awaiting_replacement = [this] {
    const std::lock_guard lock(mutex_);
    state_.emplace();  // The member knows nothing, but the controller must keep running to handle signals.
    state_changed_.notify_all();
    return !stop_requested_;
  };
  parts.redirect_peer = [this](const env::HostPort& peer) {
    const std::optional<int> ordinal = OrdinalAmong(former_owners_, peer);
    return ordinal ? pod_.names.PeerAddress(*ordinal) : peer;
  };
  parts.on_dismissed = [this] { removed_ = true; };
  Status result = server::RunNode(config, std::move(parts));
  const std::lock_guard lock(mutex_);
  exited_ = true;
  state_changed_.notify_all();
  return result;
}

void RunningMember::OnPeriodicTasks(host::GroupHost& host, const std::set<ReplicaId>& connected_peers) {
  CompleteAdoption(host);
  std::unique_lock lock(mutex_);
  if (std::exchange(stop_requested_, false)) std::raise(SIGINT);  // Raised here, where the node's handler is installed.
  if (!state_) {
    state_ = ReadMembershipState(host, connected_peers);
    // The controller must not publish old addresses, or take their members for ones that are not pods.
    if (!former_owners_.empty()) state_->is_leader = false;
  }
  const std::optional<MemberChange> change = std::exchange(pending_change_, std::nullopt);
  lock.unlock();
  state_changed_.notify_all();
  if (change) Submit(host, *change);
}

// Each member corrects its own address when it starts. The leader also corrects those of members that do not start,
// because their volumes were lost or left behind. They can then be replaced or removed like any other pod.
void RunningMember::CompleteAdoption(host::GroupHost& host) {
  if (former_owners_.empty() || !host.catch_up_state().caught_up() || host.machine().members().empty()) return;
  const coord::ClusterView view = host.backend().cluster();
  for (const server::Member& member : server::AddressesOf(host.machine().members())) {
    const std::optional<int> ordinal = OrdinalAmong(former_owners_, member.peer);
    if (!ordinal) continue;
    const auto now = std::chrono::steady_clock::now();
    if (view.leader != view.self || now < next_address_update_) return;

    next_address_update_ = now + kAddressUpdateInterval;
    const std::string url = server::PeerUrl(pod_.config, pod_.names.PeerAddress(*ordinal));
    coord::RequestContext context;
    context.who = coord::ServerIdentity();
    // After a failure, a later call proposes the update again.
    host.backend().Propose(context, coord::Command{{}, coord::UpdateMember{member.id, {url}}},
                           [](const Result<coord::CommandOutcome>&) {});
    return;
  }
  former_owners_.clear();
  LogInfo("the adoption is complete: all members have their new addresses");
}

// Proposes directly to the group. Like etcd, the backend refuses to add a member while another is unreachable, so two
// pods of five that lost their volumes would block each other. The exception is the removal of a member that holds
// space replicas, which goes through the backend so that the member is drained first.
void RunningMember::Submit(host::GroupHost& host, const MemberChange& change) {
  coord::Command command{{}, CommandFor(change, server::PeerUrl(pod_.config, pod_.names.PeerAddress(change.ordinal)))};
  const auto set_outcome = [this](const Status& status) {
    const std::lock_guard lock(mutex_);
    outcome_ = status;
    state_changed_.notify_all();
  };
  if (!change.to_add && HasSpaceReplicas(host.machine().spaces(), change.to_remove)) {
    coord::RequestContext context;
    context.who = coord::ServerIdentity();
    return host.backend().Propose(context, std::move(command),
                                  [set_outcome](const Result<coord::CommandOutcome>& outcome) {
                                    set_outcome(outcome.ok() ? outcome->status : outcome.status());
                                  });
  }
  command.envelope.auth_revision = coord::kServerAuthRevision;
  std::string encoded = coord::EncodeCommand(command);
  host.group().Propose(std::move(encoded), 0, [set_outcome](const replica::ProposeResult& result) {
    const auto* outcome = dynamic_cast<const coord::CommandOutcome*>(result.outcome.get());
    set_outcome(outcome != nullptr ? outcome->status : Status::Unavailable("no majority has answered"));
  });
}

std::optional<MembershipState> RunningMember::WaitForState() {
  std::unique_lock lock(mutex_);
  state_.reset();
  state_changed_.wait(lock, [this] { return state_ || exited_; });
  return state_;
}

Status RunningMember::Propose(const MemberChange& change) {
  std::unique_lock lock(mutex_);
  pending_change_ = change;
  outcome_.reset();
  state_changed_.wait(lock, [this] { return outcome_ || exited_; });
  return outcome_.value_or(Status::Unavailable("this member has stopped"));
}

void RunningMember::Stop() {
  const std::lock_guard lock(mutex_);
  stop_requested_ = true;
}

}  // namespace quorate::cli::kubernetes
