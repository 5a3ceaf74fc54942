// ConfigReloader reads the files of `consul agent` again, and applies the settings that lie outside the agent proper:
// the log level, TLS, and a server's node metadata. Reloads run on the agent's thread. Any thread may use the results.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "agent/config/consul_config.h"
#include "agent/server/agent_security.h"
#include "base/result.h"
#include "env/disk.h"

namespace quorate::cli::consul {

class ConfigReloader {
 public:
  explicit ConfigReloader(env::Disk& disk) : disk_(disk) {}

  // Makes `config` and `security`, and all later copies of them, follow each reload. The reloader must outlive their
  // use.
  Status Attach(ConsulConfig* config, AgentSecurity* security);

 private:
  using TlsContexts = std::map<std::string, std::shared_ptr<env::TlsContext>>;  // By purpose.

  Result<PreparedReload> Prepare(AgentArguments* arguments);

  env::Disk& disk_;
  std::mutex mutex_;  // The agent's thread holds it to change the fields below, and other threads to read them.
  ConsulConfig running_;
  TlsContexts contexts_;
};

}  // namespace quorate::cli::consul
