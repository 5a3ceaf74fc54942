// ServerProbe finds out whose servers a datacenter has. It asks the addresses in `retry_join` and the remembered
// servers, with the TLS settings of the traffic between agents. Its calls block for seconds. Any thread.
#pragma once

#include <cstdint>
#include <stop_token>
#include <string>
#include <vector>

#include "agent/config/consul_config.h"
#include "agent/server/agent_security.h"

namespace quorate::cli::consul {

class ServerProbe {
 public:
  enum class Quorate : std::uint8_t { kSilent, kAnswers, kImported };
  enum class Consul : std::uint8_t { kSilent, kAnswers, kHasData };

  ServerProbe(const ConsulConfig& config, AgentSecurity security, const std::vector<env::HostPort>& remembered);

  // Each returns the best answer of any server.
  Quorate AskQuorate(const std::stop_token& stop = {}) const;
  Consul AskConsul(const std::stop_token& stop = {}) const;

 private:
  Result<std::shared_ptr<env::TlsContext>> OpenTls(bool is_wanted) const;

  const ConsulConfig& config_;
  const AgentSecurity security_;
  std::vector<env::HostPort> addresses_;  // Of LAN ports.
};

}  // namespace quorate::cli::consul
