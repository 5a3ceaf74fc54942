#include "lifecycle/node_membership.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace quorate::server {

NodeMembership::NodeMembership(Dependencies deps)
    : deps_(std::move(deps)),
      dialer_(deps_.identity.self, deps_.startup_members, deps_.host.group(), deps_.host.machine(),
              deps_.host.catch_up_state(), deps_.executor, MakeSinks()) {
  // A removal is permanent, so even a table that is not current yet may be trusted on it.
  const std::vector<ReplicaId> removed = deps_.host.machine().removed_members();
  deps_.gate.SetRemoved({removed.begin(), removed.end()});
}

members::PeerDialer::Sinks NodeMembership::MakeSinks() {
  const auto set_peers = [this](const members::MemberList& peers, const std::vector<ReplicaId>& removed) {
    deps_.gate.SetRemoved({removed.begin(), removed.end()});
    return deps_.dial(peers);
  };
  return {set_peers, deps_.store};
}

void NodeMembership::Tick(std::uint64_t now_ns) {
  replacer_.Tick(now_ns, deps_.host.peers().Linked());
  deps_.gate.AdmitUnknown(!deps_.host.catch_up_state().caught_up());
  if (now_ns < persisted_ns_ + deps_.persist_interval_ns) return;
  persisted_ns_ = now_ns;
  deps_.gate.incarnations().PersistIfChanged();
}

MemberFacts NodeMembership::facts() const {
  const coord::Machine& machine = deps_.host.machine();
  return {.is_founder = deps_.identity.is_founder,
          .has_met_peers = deps_.gate.HasMetAnybody(),
          .has_applied = static_cast<bool>(machine.applied()),
          .has_member_table = !machine.members().empty()};
}

bool NodeMembership::IsRemoved() const {
  return std::ranges::count(deps_.host.machine().removed_members(), deps_.identity.self) != 0;
}

}  // namespace quorate::server
