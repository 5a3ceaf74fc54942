#include "agent/server/autopilot.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/log.h"
#include "base/time_units.h"
#include "coord/consul/change_feed.h"
#include "coord/consul/store.h"
#include "node/config/consul_settings.h"
#include "toolkit/output.h"

namespace quorate::cli::consul {
namespace {

constexpr std::size_t kMembersMin = 3;
constexpr std::uint64_t kLeaveTimeoutNs = 5 * kSecond;  // Docker kills a container ten seconds after SIGTERM.
constexpr std::uint64_t kProposalTimeoutNs = 10 * kSecond;

// A client that is made a server keeps its address, and may take its own node over.
bool IsNameOfLiveClient(const coord::consul::Store& store, const server::JoinRequest& request) {
  const auto* node = store.Find<coord::consul::Node>(coord::consul::Lower(request.name));
  const auto* serf =
      store.Find<coord::consul::Check>(coord::consul::NodeScopedKey(request.name, coord::consul::kSerfHealth));
  return node != nullptr && serf != nullptr && serf->run_by_agent && serf->status != coord::consul::kCritical &&
         node->address != request.peer.host;
}

std::vector<server::Member> UnreachableVoters(host::GroupHost& host) {
  std::vector<coord::MemberInfo> members = host.backend().members();
  std::erase_if(members, [&host](const coord::MemberInfo& member) {
    return member.id == host.backend().cluster().self || member.learner || host.peers().IsReachable(member.id);
  });
  return server::AddressesOf(members);
}

}  // namespace

Autopilot::Autopilot(const server::ServeConfig& config, std::size_t bootstrap_expect, const env::Clock& clock,
                     env::Random& random)
    : config_(config), members_min_(std::max(bootstrap_expect, kMembersMin)), clock_(clock), random_(random) {}

std::optional<server::Member> Autopilot::FindDeadMember(host::GroupHost& host) const {
  const frontend::consul::Options& options = config_.consul->api;
  // After an outage, the last servers to start get the full timeout.
  if (!options.removes_dead_members || clock_.MonotonicNs() - leaderless_ns_ < options.member_timeout_ns)
    return std::nullopt;
  for (const server::Member& member : UnreachableVoters(host)) {
    if (host.peers().SilenceNs(member.id) >= options.member_timeout_ns) return member;
  }
  return std::nullopt;
}

void Autopilot::Tick(host::GroupHost& host) {
  if (give_up_) ContinueLeaving(host);
  const coord::ClusterView view = host.backend().cluster();
  if (!view.leader) leaderless_ns_ = clock_.MonotonicNs();
  const std::ptrdiff_t voters = std::ranges::count(host.backend().members(), false, &coord::MemberInfo::learner);
  if (view.leader != view.self || leaving() || std::cmp_less_equal(voters, members_min_)) return;
  if (const std::optional<server::Member> dead = FindDeadMember(host))
    ProposeChange(host, coord::RemoveMember{dead->id}, "remove the dead server at " + Printable(dead->peer.ToString()));
}

void Autopilot::Admit(host::GroupHost& host, const server::JoinRequest& request) {
  const coord::ClusterView view = host.backend().cluster();
  if (view.leader != view.self || leaving() || request.feature_level < host.machine().feature_level() ||
      request.protocol != consensus::ProtocolName(config_.protocol) || request.name.empty())
    return;
  const ReplicaId id = server::RandomMemberId(random_);
  const std::vector<std::string> urls{server::PeerUrl(config_, request.peer)};
  const std::string newcomer = Printable("server " + request.name + " at " + request.peer.ToString());
  if (IsNameOfLiveClient(host.machine().consul().store(), request))
    return WarnOnce(newcomer + " cannot join, because a running client has its name");
  std::vector<server::Member> members = server::AddressesOf(host.backend().members());
  auto same = std::ranges::find(members, request.name, &server::Member::name);
  if (same == members.end()) same = std::ranges::find(members, request.peer, &server::Member::peer);
  if (same != members.end()) {
    if (same->id == view.self || host.peers().IsLinked(same->id))
      return WarnOnce(newcomer + " cannot join, because a running member has its name or address");
    return ProposeChange(host, coord::ReplaceMember{same->id, id, urls}, "replace the former " + newcomer);
  }
  if (!config_.consul->api.removes_dead_members || UnreachableVoters(host).empty())
    return ProposeChange(host, coord::AddMember{id, urls, false}, "add " + newcomer);
  if (const std::optional<server::Member> dead = FindDeadMember(host)) {
    ProposeChange(host, coord::ReplaceMember{dead->id, id, urls},
                  "replace the dead server at " + Printable(dead->peer.ToString()) + " with " + newcomer);
  }
}

void Autopilot::Leave(std::function<void()> give_up) {
  if (leaving()) return;
  leave_deadline_ns_ = clock_.MonotonicNs() + kLeaveTimeoutNs;
  give_up_ = std::move(give_up);
}

void Autopilot::ContinueLeaving(host::GroupHost& host) {
  const ReplicaId self = host.backend().cluster().self;
  const std::vector<coord::MemberInfo> members = host.backend().members();
  const bool is_listed = std::ranges::find(members, self, &coord::MemberInfo::id) != members.end();
  // The last member stays until the others are out of the quorum, because it must acknowledge that change.
  const consensus::Membership& quorum = host.group().membership();
  const bool is_alone = members.size() == 1 && quorum.voters == std::vector{self} && quorum.outgoing.empty();
  if (is_alone || clock_.MonotonicNs() >= leave_deadline_ns_) {
    if (!is_alone) LogWarn("this server could not leave its cluster in time, and stops with its data");
    return std::exchange(give_up_, nullptr)();
  }
  if (is_listed && members.size() > 1) ProposeChange(host, coord::RemoveMember{self}, "remove this server");
}

void Autopilot::ProposeChange(host::GroupHost& host, coord::CommandBody change, const std::string& description) {
  if (clock_.MonotonicNs() < next_proposal_ns_) return;
  next_proposal_ns_ = clock_.MonotonicNs() + kProposalTimeoutNs;
  host.backend().ChangeMembers(std::move(change), [this, description](const Status& status) {
    next_proposal_ns_ = 0;
    if (status.ok()) {
      LogInfo("the cluster has agreed to " + description);
    } else {
      WarnOnce("cannot " + description + " yet: " + status.message());
    }
  });
}

void Autopilot::WarnOnce(const std::string& message) {
  if (std::exchange(last_warning_, message) != message) LogWarn(message);
}

}  // namespace quorate::cli::consul
