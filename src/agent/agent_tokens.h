// AgentTokens holds the ACL tokens of the agent, which `PUT /v1/agent/token/KIND` may replace while it runs. If they
// are persisted, they are in the file acl-tokens.json, in Consul's format. It runs on the agent's thread.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "agent/agent.h"
#include "base/result.h"
#include "env/executor.h"

namespace quorate::cli::consul {

class AgentTokens {
 public:
  // Reads the token files. A persisted token overrides a configured one, as in Consul.
  static Result<AgentTokens> Load(const AgentArguments& arguments);

  const std::string& for_clients() const { return Find("default", false); }  // For requests that have no token.
  const std::string& for_agent() const { return Find("agent", default_is_fallback_); }
  const std::string& for_dns() const { return Find("dns", true); }
  const std::string& for_files() const { return Find("config_file_service_registration", default_is_fallback_); }
  bool IsRecoveryToken(const std::string& token) const;

  // Keeps the tokens that were set through the API, unless their files have changed.
  void KeepReplacements(const AgentTokens& before);
  // Names each configured token that a persisted one overrides.
  const std::vector<std::string>& warnings() const { return warnings_; }

  // `kind` is the end of the request's path. Blocks until a persisted token is durable.
  Status Set(std::string kind, const std::string& token, env::Executor& executor);

 private:
  const std::string& Find(const std::string& kind, bool may_use_default) const;

  std::string directory_;  // Empty if tokens are not persisted.
  bool default_is_fallback_ = false;
  std::map<std::string, std::string> tokens_, configured_, persisted_;  // By kind.
  std::vector<std::string> warnings_;
};

}  // namespace quorate::cli::consul
