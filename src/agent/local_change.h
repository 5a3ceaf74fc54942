// LocalChange describes a client's request to register or deregister a service or check, or to change maintenance mode.
// The functions may be called on any thread.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/agent_state.h"
#include "frontend/consul/request.h"
#include "frontend/consul/rights.h"

namespace quorate::cli::consul {

inline constexpr char kMaintenanceType[] = "maintenance";

struct LocalChange {
  std::optional<coord::consul::Service> service = {};
  std::vector<coord::consul::Check> checks = {};
  bool replaces_checks = false;  // The service's other checks are deregistered.
  std::optional<EntryKey> removed = {};
};

// Returns true for the ids of the `consul` service and of built-in checks, which are never local entries.
bool IsReserved(const EntryKey& key);

// Returns nullopt if a PUT to `path` is no change, or if only a server can explain what is wrong with it.
Result<std::optional<LocalChange>> ParseChange(const std::string& path, const frontend::consul::Request& request);

// These apply the servers' rules to the local entries, which the catalog may not have yet. They return
// PERMISSION_DENIED unless `rights` allow writing both the new entries and those that they replace.
Status AuthorizeCheck(const coord::consul::Check& check, const frontend::consul::Rights& rights,
                      const AgentState& state, const std::string& node);
Status AuthorizeLocalChange(const LocalChange& change, const frontend::consul::Rights& rights, const AgentState& state,
                            const std::string& node);
Status RequireServiceOfCheck(const LocalChange& change, const AgentState& state);

}  // namespace quorate::cli::consul
