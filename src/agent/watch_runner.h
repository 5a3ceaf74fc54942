// WatchRunner runs the `watches` of the agent's configuration. It runs on the agent's thread.
//
// A watch alternates between a blocking query and its handler, so the changes during one call of the handler cause one
// more call. The handler runs for the first result, and for each result that differs from the previous one. A failed
// query is retried, but a failed handler is not.
#pragma once

#include <list>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "agent/agent_tokens.h"
#include "agent/script_runner.h"
#include "env/scoped_timer.h"
#include "toolkit/consul/server_pool.h"
#include "toolkit/consul/watch_definition.h"

namespace quorate::cli::consul {

class WatchRunner {
 public:
  WatchRunner(net::Reactor& reactor, env::Executor& executor, std::vector<net::IpNetwork> networks, ServerPool& servers,
              ScriptRunner& scripts, const AgentTokens& tokens)
      : executor_(executor),
        servers_(servers),
        scripts_(scripts),
        tokens_(tokens),
        http_(reactor, executor, std::move(networks)) {}

  // Replaces all watches. As in Consul, each handler is called again, and handlers that are running may finish.
  void Set(const std::vector<WatchDefinition>& definitions);

 private:
  struct Watch {
    Watch(WatchDefinition given, env::Executor& executor) : definition(std::move(given)), timer(executor) {}

    const WatchDefinition definition;
    env::ScopedTimer timer;
    std::string version;  // The index or hash of the last response. Empty after an error.
    std::string input, last_error;
    std::optional<std::string> last_event;
    ServerPool::Id query = 0;
    std::unique_ptr<server::consul::Prober::Probe> handler;
    bool replaced = false;
  };

  void Query(Watch& watch);
  void OnReply(Watch& watch, Result<net::HttpReply> reply);
  void RunHandler(Watch& watch, const std::string& index);

  env::Executor& executor_;
  ServerPool& servers_;
  ScriptRunner& scripts_;
  const AgentTokens& tokens_;
  server::consul::Prober http_;
  std::list<Watch> watches_;
};

}  // namespace quorate::cli::consul
