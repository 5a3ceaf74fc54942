#include "frontend/consul/agent_identity.h"

#include "base/sha256.h"

namespace quorate::frontend::consul {

Check MakeMonitoredCheck(const Node& node, std::string_view secret, std::uint64_t timeout_ns) {
  return {.node = node.name,
          .id = kSerfHealth,
          .name = "Serf Health Status",
          .status = kPassing,
          .output = "Agent alive and reachable",
          .type = "ttl",  // Agents of version 0.7 recognize another agent's node by this type.
          .definition = {.method = node.address, .body = Sha256::Of(secret), .timeout_ns = timeout_ns},
          .definition_hidden = true,
          .run_by_agent = true};
}

std::uint64_t AgentTimeoutNs(const Check& check) {
  const bool monitored = check.id == kSerfHealth && check.run_by_agent && check.definition.ttl_ns == 0;
  return monitored ? check.definition.timeout_ns : 0;
}

// Only hashes are compared, so the time of the comparison reveals nothing about the secret.
bool HoldsNode(const Store& store, const Options& options, std::string_view node, std::string_view secret) {
  if (secret.empty()) return false;
  const std::string hash = Sha256::Of(secret);
  if (node == options.node) return hash == Sha256::Of(options.own_agent_secret);
  const Check* check = store.Find<Check>(NodeScopedKey(node, kSerfHealth));
  return check != nullptr && AgentTimeoutNs(*check) != 0 && check->definition.body == hash;
}

}  // namespace quorate::frontend::consul
