// Implements `quorate agent` (docs/guide/discovery.md). The agent serves Consul's API on a host, runs the host's health
// checks, and sends its heartbeat. It forwards requests to the servers and does not cache their state. It runs on the
// calling thread.
//
// The agent deregisters nothing when it exits, so no session is lost if it restarts within its TTL.
#pragma once

#include <string>
#include <vector>

#include "cli/common/consul/server_pool.h"

namespace quorate::cli::consul {

struct AgentArguments {
  ServerPoolArguments servers;
  std::string listen = "127.0.0.1:8500";
  std::string node, advertise;  // Detected automatically if empty.
  std::vector<std::string> node_meta, definitions;
  std::string data_dir, from_dir, default_token_file;
  std::string check_networks = "0.0.0.0/0,::/0,127.0.0.0/8,::1,0.0.0.0";
  double ttl_seconds = 10;
  bool validate = false;
};

int RunAgent(const AgentArguments& arguments);  // Returns the exit status.

}  // namespace quorate::cli::consul
