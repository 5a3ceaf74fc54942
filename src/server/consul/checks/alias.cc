#include "server/consul/checks/alias.h"

#include "coord/consul/instances.h"
#include "coord/consul/operations.h"

namespace quorate::server::consul {

Verdict JudgeAlias(const coord::consul::Store& store, const coord::consul::Check& alias, bool discreet) {
  namespace state = coord::consul;
  const state::Definition& definition = alias.definition;
  const state::Service followed{definition.alias_node.empty() ? alias.node : definition.alias_node,
                                definition.alias_service};
  if (store.Find<state::Node>(state::Lower(followed.node)) == nullptr) {
    return {state::kCritical, "Node " + followed.node + " could not be found"};
  }
  if (!followed.id.empty() && store.Find<state::Service>(KeyOf(followed)) == nullptr) {
    return {state::kCritical, "Service " + followed.id + " could not be found on node " + followed.node};
  }
  Verdict verdict{state::kPassing, "No checks found."};
  for (const state::Check* check : ChecksOf(store, followed)) {
    // Those of one node begin critical, and would keep each other so.
    const bool is_alias = IsAlias(check->definition);
    if (check == &alias || (is_alias && check->service_id.empty() && check->node == alias.node)) continue;
    if (check->status == state::kCritical || check->status == state::kWarning) {
      verdict = {check->status,
                 discreet ? "Aliased check failing" : "Aliased check " + state::Quote(check->name) + " failing"};
      if (!discreet && !is_alias)
        verdict.output += ": " + check->output;  // in a ring of aliases it would grow for ever
    }
    if (verdict.status == state::kCritical) break;
    if (verdict.status == state::kPassing) verdict.output = "All checks passing.";
  }
  return verdict;
}

}  // namespace quorate::server::consul
