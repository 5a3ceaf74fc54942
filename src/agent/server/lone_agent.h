// Describes an agent that has no cluster yet, or that cannot reach it. The health checks of containers call these
// routes, and the next server may be started only after such a check has passed. Any thread.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/config/consul_config.h"
#include "agent/server/founding.h"

namespace quorate::cli::consul {

// Returns the JSON for a GET of `path`, or nullopt if only a cluster can answer. No token can be verified, so with ACLs
// the answer shows what Consul shows to a caller without rights, unless the caller is known to have agent:read.
std::optional<std::string> DescribeWithoutCluster(const ConsulConfig& config, const std::string& path,
                                                  const std::vector<ServerStatus>& other_servers,
                                                  bool may_read_agent = false);

}  // namespace quorate::cli::consul
