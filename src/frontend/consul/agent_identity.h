// Functions that tie a node of the catalog to the agent that holds its name. They run on the main thread.
//
// Problem: a host must stay alive while its agent runs, even if the agent has no valid ACL token.
//
// Rule: each agent has a random secret. When the agent joins, the hash of that secret and the agent's timeout are
// stored in the hidden definition of the node's serfHealth check. Such a check has no TTL, because the leader's
// AgentMonitor (server/consul/liveness) fails it. The secret lets the agent send heartbeats, and list and delete the
// entries of its own node. It also lets the agent describe itself and list the members, which Consul's agents know from
// gossip. Everything else still needs a token, as in Consul.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coord/consul/store.h"
#include "frontend/consul/options.h"
#include "frontend/consul/rights.h"

namespace quorate::frontend::consul {

// Returns a passing serfHealth check for the agent that has `secret`.
// `ignored_settings` names the agent's settings that matter and have no effect, so that the doctor can report them.
Check MakeMonitoredCheck(const Node& node, std::string_view secret, std::uint64_t timeout_ns,
                         const Strings& ignored_settings = {});
Strings IgnoredSettingsOf(const Check& check);
// Returns true for the serfHealth check of an imported node that no agent has claimed yet.
bool AwaitsAgent(const Check& check);
// Returns the rights of the agent's recovery token: to manage the agent, and to read all nodes.
Rights RecoveryRights(const std::string& node);
// Returns for how long the agent of a check from MakeMonitoredCheck may be silent. Returns zero for other checks.
std::uint64_t AgentTimeoutNs(const Check& check);
// Returns the address with which that agent has joined. A client may have changed the node's address since.
inline const std::string& AgentAddress(const Check& check) {
  return check.definition.method;
}
// Returns true if the agent that has `secret` was the last to join as `node`, or is this member's own agent.
bool HoldsNode(const Store& store, const Options& options, std::string_view node, std::string_view secret);

// IdConflicts remembers the agents that were recently refused because a live node has their id. That happens if hosts
// are made from a machine image that has a node id. A refused agent retries every second.
class IdConflicts {
 public:
  void Record(const std::string& refused_node, std::string description, std::uint64_t now_ns) {
    std::erase_if(conflicts_, [now_ns](const auto& entry) { return entry.second.expires_ns <= now_ns; });
    if (conflicts_.size() < kConflictsMax || conflicts_.contains(refused_node))
      conflicts_[refused_node] = {std::move(description), now_ns + kRememberNs};
  }

  std::vector<std::string> Describe(std::uint64_t now_ns) const {
    std::vector<std::string> descriptions;
    for (const auto& [node, conflict] : conflicts_) {
      if (conflict.expires_ns > now_ns) descriptions.push_back(conflict.description);
    }
    return descriptions;
  }

 private:
  static constexpr std::size_t kConflictsMax = 10;
  static constexpr std::uint64_t kRememberNs = 30 * kSecond;

  struct Conflict {
    std::string description;
    std::uint64_t expires_ns = 0;
  };
  std::map<std::string, Conflict> conflicts_;
};

}  // namespace quorate::frontend::consul
