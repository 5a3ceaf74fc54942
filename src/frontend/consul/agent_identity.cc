#include "frontend/consul/agent_identity.h"

#include "base/sha256.h"

namespace quorate::frontend::consul {
namespace {

constexpr char kIgnoredSettingField[] = ":ignored";

}  // namespace

Check MakeMonitoredCheck(const Node& node, std::string_view secret, std::uint64_t timeout_ns,
                         const Strings& ignored_settings) {
  Pairs header;
  for (const std::string& name : ignored_settings) header.push_back({kIgnoredSettingField, name});

  return {
      .node = node.name,
      .id = kSerfHealth,
      .name = "Serf Health Status",
      .status = kPassing,
      .output = "Agent alive and reachable",
      .type = "ttl",  // Agents of version 0.7 recognize another agent's node by this type.
      .definition = {.method = node.address, .body = Sha256::Of(secret), .header = header, .timeout_ns = timeout_ns},
      .definition_hidden = true,
      .run_by_agent = true};
}

Strings IgnoredSettingsOf(const Check& check) {
  Strings names;
  if (AgentTimeoutNs(check) == 0) return names;
  for (const Pair& field : check.definition.header) {
    if (field.name == kIgnoredSettingField) names.push_back(field.value);
  }
  return names;
}

bool AwaitsAgent(const Check& check) {
  return check.id == kSerfHealth && check.definition_hidden && !check.run_by_agent && check.type.empty() &&
         check.definition.ttl_ns != 0;
}

Rights RecoveryRights(const std::string& node) {
  Rights rights(/*default_allow=*/false);
  rights.Add({Resource::kAgent, node, /*prefix=*/false, AccessLevel::kWrite});
  rights.Add({Resource::kNode, "", /*prefix=*/true, AccessLevel::kRead});
  return rights;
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
