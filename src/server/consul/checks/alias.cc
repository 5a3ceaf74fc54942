#include "server/consul/checks/alias.h"

#include <algorithm>

#include "coord/consul/operations.h"

namespace quorate::server::consul {

// The result of an alias depends only on the first critical check, on the last warning, and on whether there is any
// check. This returns up to two checks of each status, in their order, because one of them may be the alias itself.
const coord::consul::Checks& AliasEvaluator::DecisiveChecks(const std::string& owner, bool without_aliases) {
  namespace state = coord::consul;
  const auto [cached, is_new] = decisive_cache_.try_emplace({owner, without_aliases});
  state::Checks& decisive = cached->second;
  if (!is_new) return decisive;
  int criticals = 0, warnings = 0, passing = 0;
  for (const state::Check& check : store_.Lookup<state::Check>(state::By::kInstance, owner)) {
    if (without_aliases && IsAlias(check.definition)) continue;
    if (check.status == state::kWarning) {
      if (++warnings > 2) decisive.erase(std::ranges::find(decisive, state::kWarning, &state::Check::status));
      decisive.push_back(&check);
    } else if (++(check.status == state::kCritical ? criticals : passing) <= 2) {
      decisive.push_back(&check);
    }
  }
  return decisive;
}

CheckResult AliasEvaluator::Evaluate(const coord::consul::Check& alias) {
  namespace state = coord::consul;
  constexpr std::size_t kQuotedOutputBytesMax = 8 << 10;  // Each alias stores its own copy.
  const state::CheckDefinition& definition = alias.definition;
  const state::Service target{definition.alias_node.empty() ? alias.node : definition.alias_node,
                              definition.alias_service};
  if (store_.Find<state::Node>(state::Lower(target.node)) == nullptr) {
    return {state::kCritical, "Node " + target.node + " could not be found"};
  }
  if (!target.id.empty() && store_.Find<state::Service>(KeyOf(target)) == nullptr) {
    return {state::kCritical, "Service " + target.id + " could not be found on node " + target.node};
  }
  // Aliases start as critical. If they followed the other aliases of their own node, they would keep each other
  // critical.
  const bool same_node = state::Lower(target.node) == state::Lower(alias.node);
  state::Checks checks = DecisiveChecks(state::NodeScopedKey(target.node, ""), same_node);
  if (!target.id.empty()) {
    const state::Checks& service_checks = DecisiveChecks(KeyOf(target), false);
    checks.insert(checks.end(), service_checks.begin(), service_checks.end());
  }
  CheckResult verdict{state::kPassing, "No checks found."};
  for (const state::Check* check : checks) {
    if (check == &alias) continue;
    if (check->status == state::kCritical || check->status == state::kWarning) {
      verdict = {check->status,
                 redact_output_ ? "Aliased check failing" : "Aliased check " + state::Quote(check->name) + " failing"};
      if (!redact_output_ && !IsAlias(check->definition))  // In a cycle of aliases, the output would grow forever.
        verdict.output += ": " + check->output.substr(0, kQuotedOutputBytesMax);
    }
    if (verdict.status == state::kCritical) break;
    if (verdict.status == state::kPassing) verdict.output = "All checks passing.";
  }
  return verdict;
}

}  // namespace quorate::server::consul
