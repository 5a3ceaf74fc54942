// Functions that tie a node of the catalog to the agent that holds its name. They run on the main thread.
//
// Problem: a host must stay alive while its agent runs, even if the agent has no valid ACL token.
//
// Rule: each agent has a random secret. When the agent joins, the hash of that secret and the agent's timeout are
// stored in the hidden definition of the node's serfHealth check. Such a check has no TTL, because the leader's
// AgentMonitor (server/consul/liveness) fails it. The secret lets the agent send heartbeats, and list and delete the
// entries of its own node. Everything else still needs a token, as in Consul.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "coord/consul/store.h"
#include "frontend/consul/options.h"

namespace quorate::frontend::consul {

inline constexpr std::uint32_t kAgentIdentityLevel = 12;  // From this level on, every member has an AgentMonitor.

// Returns a passing serfHealth check for the agent that has `secret`.
Check MakeMonitoredCheck(const Node& node, std::string_view secret, std::uint64_t timeout_ns);
// Returns for how long the agent of a check from MakeMonitoredCheck may be silent. Returns zero for other checks.
std::uint64_t AgentTimeoutNs(const Check& check);
// Returns the address with which that agent has joined. A client may have changed the node's address since.
inline const std::string& AgentAddress(const Check& check) {
  return check.definition.method;
}
// Returns true if the agent that has `secret` was the last to join as `node`, or is this member's own agent.
bool HoldsNode(const Store& store, const Options& options, std::string_view node, std::string_view secret);

}  // namespace quorate::frontend::consul
