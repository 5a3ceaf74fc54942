// Derives the protection of the traffic between agents from Consul's `tls` and `encrypt` settings.
//
// If `tls` asks for verification, the LAN port and the peer port use its certificates. Otherwise, if there is an
// `encrypt` key, both ports use mutual TLS with one certificate that every agent derives from the key. In all cases, a
// request to the LAN port must carry a proof of the key and the datacenter.
#pragma once

#include <optional>
#include <string>

#include "agent/config/consul_config.h"
#include "base/result.h"
#include "env/disk.h"
#include "env/posix/tls_context.h"

namespace quorate::cli::consul {

inline constexpr char kAgentProofHeader[] = "x-quorate-agent";

struct AgentSecurity {
  std::string proof;  // The value of kAgentProofHeader.
  // The options are unset if the traffic is not encrypted.
  std::optional<env::TlsOptions> lan_dial = {}, lan_accept = {}, peer = {};
};

// `disk` is the data directory `data_dir`, which receives the derived certificate. Blocks.
Result<AgentSecurity> SetUpAgentSecurity(const ConsulConfig& config, env::Disk& disk, const std::string& data_dir);

}  // namespace quorate::cli::consul
