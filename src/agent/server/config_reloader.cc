#include "agent/server/config_reloader.h"

#include <utility>

#include "agent/config/load_config.h"
#include "base/log.h"

namespace quorate::cli::consul {
namespace {

std::map<std::string, env::TlsOptions*> ReloadableTlsOptions(ConsulConfig* config, AgentSecurity* security) {
  std::map<std::string, env::TlsOptions*> options;
  if (config->agent.https.enabled()) options["https"] = &config->agent.https;
  if (!config->tls.enabled()) return options;
  if (security->lan_dial) options["dial"] = &*security->lan_dial;
  if (security->lan_accept) options["accept"] = &*security->lan_accept;
  if (security->peer) options["peer"] = &*security->peer;
  return options;
}

}  // namespace

Status ConfigReloader::Attach(ConsulConfig* config, AgentSecurity* security) {
  running_ = *config;
  for (const auto& [purpose, options] : ReloadableTlsOptions(config, security)) {
    ASSIGN_OR_RETURN(contexts_[purpose], env::TlsContext::Open(*options));
    options->current_context = [this, key = purpose] {
      const std::lock_guard lock(mutex_);
      return contexts_.at(key);
    };
  }
  config->member.api.current_node_meta = [this] {
    const std::lock_guard lock(mutex_);
    return running_.member.api.node_meta;
  };
  config->agent.prepare_reload = [this](AgentArguments* arguments) { return Prepare(arguments); };
  return Status::Ok();
}

Result<PreparedReload> ConfigReloader::Prepare(AgentArguments* arguments) {
  PreparedReload reload;
  ASSIGN_OR_RETURN(ConsulConfig next, ReloadConsulConfig(running_, &reload.notices));
  // With certificates, SetUpAgentSecurity writes no file.
  Result<AgentSecurity> security =
      next.tls.enabled() ? SetUpAgentSecurity(next, disk_, next.data_dir) : AgentSecurity();
  RETURN_IF_ERROR(security.status());
  TlsContexts contexts = contexts_;
  for (const auto& [purpose, options] : ReloadableTlsOptions(&next, &*security)) {
    if (options->self_signed && contexts.at(purpose)->options().self_signed) continue;  // Clients may have pinned it.
    ASSIGN_OR_RETURN(contexts[purpose], env::TlsContext::Open(*options));
  }
  next.agent.servers = arguments->servers;
  next.agent.data_dir = arguments->data_dir;
  *arguments = next.agent;
  reload.commit = [this, next = std::move(next), contexts = std::move(contexts)] {
    SetLogLevel(next.log.level);
    const std::lock_guard lock(mutex_);
    running_ = next;
    contexts_ = contexts;
  };
  return reload;
}

}  // namespace quorate::cli::consul
