// Implements `consul prepare`, which runs a member beside a Consul server, keeps it filled with Consul's data, and
// hands it to `consul agent` at the switch. docs/dev/design/013-consul-servers.md gives the argument. Main thread.
#pragma once

#include <cstdint>
#include <string>

#include "agent/config/consul_config.h"

namespace quorate::cli::consul {

struct PreparationOptions {
  std::string token;              // A management token of Consul's.
  std::uint16_t port_offset = 0;  // Added to the server port and the LAN port until the switch.
  bool drop_unsupported = false;
};

// Returns OK once this server has been switched. After an error, Consul's data is untouched.
Status PrepareServer(const ConsulConfig& config, const PreparationOptions& options);

}  // namespace quorate::cli::consul
