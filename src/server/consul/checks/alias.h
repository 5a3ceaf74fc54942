// Evaluates alias checks, which mirror the health of another node or of a service on that node. The code must run on
// the thread that owns the store.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "coord/consul/instances.h"
#include "server/consul/checks/prober.h"

namespace quorate::server::consul {

inline bool IsAlias(const coord::consul::CheckDefinition& definition) {
  return !definition.alias_node.empty() || !definition.alias_service.empty();
}

// AliasEvaluator computes the status of alias checks from one state of the store. It reads the checks of each followed
// node or instance once, however many aliases follow it. It must not be used after the next command.
class AliasEvaluator {
 public:
  // If `redact_output` is set, the result omits the name and the output of the failing check, which a reader of the
  // alias may have no permission to see.
  AliasEvaluator(const coord::consul::Store& store, bool redact_output)
      : store_(store), redact_output_(redact_output) {}
  CheckResult Evaluate(const coord::consul::Check& alias);

 private:
  const coord::consul::Checks& DecisiveChecks(const std::string& owner, bool without_aliases);

  const coord::consul::Store& store_;
  const bool redact_output_;
  std::map<std::pair<std::string, bool>, coord::consul::Checks> decisive_cache_;
};

}  // namespace quorate::server::consul
