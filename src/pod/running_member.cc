#include "pod/running_member.h"

#include <utility>

#include "base/log.h"
#include "coord/command.h"
#include "host/group_host.h"
#include "node/membership/join.h"

namespace quorate::cli::kubernetes {
namespace {

constexpr std::chrono::milliseconds kAddressUpdateInterval(300);

MembershipState ReadMembershipState(host::GroupHost& host) {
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
  state.connected = host.peers().Linked();
  state.connected.insert(view.self);
  return state;
}

coord::CommandBody CommandFor(const MemberChange& change, const std::string& url) {
  if (!change.to_add) return coord::RemoveMember{change.to_remove};
  if (!change.to_remove) return coord::AddMember{change.to_add, {url}, false};
  return coord::ReplaceMember{change.to_remove, change.to_add, {url}};
}

}  // namespace

Status RunningMember::Run() {
  server::ServeConfig config = pod_.config;
  config.data_dir = pod_.volume.Path(Volume::kMember);
  const auto redirect_peer = [this](const env::HostPort& peer) {
    const std::optional<int> ordinal = OrdinalAmong(former_owners_, peer);
    return ordinal ? pod_.names.PeerAddress(*ordinal) : peer;
  };
  server::Node node(std::move(config), {.caller_readmits = true, .redirect_peer = redirect_peer});
  while (node.Advance()) ServeController(node);
  removed_ = node.lifecycle().exit() == server::NodeExit::kDismissed;

  const std::lock_guard lock(mutex_);
  exited_ = true;
  state_changed_.notify_all();
  return node.lifecycle().result();
}

// A member whose groups do not run knows nothing, but the controller must keep running to handle signals.
void RunningMember::ServeController(server::Node& node) {
  host::GroupHost* const host = node.system_group();
  if (host != nullptr) CompleteAdoption(*host);

  std::unique_lock lock(mutex_);
  const bool stops = stop_requested_ || node.events().signal != 0;
  if (!state_) {
    state_ = host == nullptr ? MembershipState() : ReadMembershipState(*host);
    // The controller must not publish old addresses, or take their members for ones that are not pods.
    if (!former_owners_.empty()) state_->is_leader = false;
  }
  const std::optional<MemberChange> change = std::exchange(pending_change_, std::nullopt);
  // A node that restarts drops its callbacks.
  if (host == nullptr && !outcome_) outcome_ = Status::Unavailable("this member is starting again");
  lock.unlock();
  state_changed_.notify_all();

  if (change && host != nullptr) Submit(*host, *change);
  if (stops) node.Stop();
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
    // After a failure, a later call proposes the update again.
    host.backend().ChangeMembers(coord::UpdateMember{member.id, {url}}, [](const Status&) {});
    return;
  }
  former_owners_.clear();
  LogInfo("the adoption is complete: all members have their new addresses");
}

void RunningMember::Submit(host::GroupHost& host, const MemberChange& change) {
  const std::string url = server::PeerUrl(pod_.config, pod_.names.PeerAddress(change.ordinal));
  host.backend().ChangeMembers(CommandFor(change, url), [this](const Status& status) {
    const std::lock_guard lock(mutex_);
    outcome_ = status;
    state_changed_.notify_all();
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
