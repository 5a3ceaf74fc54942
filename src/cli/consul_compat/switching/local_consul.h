// LocalConsul reads from the HTTP API of the Consul agent that runs on this host with a given configuration. Its calls
// block. Any thread.
#pragma once

#include <string>

#include "agent/config/consul_config.h"
#include "client/endpoint.h"

namespace quorate::cli::consul {

class LocalConsul {
 public:
  static Result<LocalConsul> Open(const ConsulConfig& config, std::string token);

  // Returns the body of a 200 response. `path` is relative to /v1/.
  Result<std::string> Get(const std::string& path, double timeout_seconds = 5) const;
  const ServerPoolArguments& pool_arguments() const { return arguments_; }

 private:
  client::Endpoint endpoint_;
  ServerPoolArguments arguments_;
};

}  // namespace quorate::cli::consul
