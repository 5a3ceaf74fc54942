// `quorate agent` (docs/guide/discovery.md): a host's own port with Consul's API, its checks and its heartbeat. The
// servers have the state; the agent has no copy of it.
//
// Called by commands.cc. Thread rule: one thread. Invariant: its end deregisters nothing, so one that is back within
// its TTL has cost no session.
#pragma once

#include <string>
#include <vector>

#include "cli/common/consul/server_pool.h"

namespace quorate::cli::consul {

struct AgentArguments {
  ServerPoolArguments servers;
  std::string listen = "127.0.0.1:8500";
  std::string node, advertise;  // empty: found out
  std::vector<std::string> node_meta, definitions;
  std::string data_dir, from_dir, default_token_file;
  std::string check_networks = "0.0.0.0/0,::/0,127.0.0.0/8,::1,0.0.0.0";
  double ttl_seconds = 10;
  bool validate = false;
};

int RunAgent(const AgentArguments& arguments);  // the exit status

}  // namespace quorate::cli::consul
