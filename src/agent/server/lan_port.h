// LanPort is a Consul server's port for agents and other servers, at the address where Consul gossips. It refuses every
// request without the agents' proof (agent_security.h), and answers requests for the server's status (founding.h).
//
// While the member runs, the port is the member's Consul port with this class's filter. Before that, a temporary
// listener holds the address, so that other servers can see this one. The listener runs on the executor's thread, and
// the public methods are for one other thread.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "agent/config/consul_config.h"
#include "agent/server/server_finder.h"
#include "net/server/listener.h"

namespace quorate::cli::consul {

class LanPort final : private net::HttpService {
 public:
  struct Context {
    const ConsulConfig& config;
    env::AsioExecutor& executor;
    net::Reactor& reactor;
    ServerFinder& finder;
    std::shared_ptr<env::TlsContext> tls;  // May be null.
    std::string proof;
  };

  explicit LanPort(Context context) : context_(std::move(context)) {}

  net::HttpFilter filter() const;
  // These block until the temporary listener has bound or released the address. Each may be called repeatedly.
  Status ListenWithoutMember();
  void Release();

 private:
  bool StreamsBody(const net::HttpRequest& head) const override { return head.target.starts_with("/v1/snapshot"); }
  void Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done) override;
  Status RunAndWait(const std::function<Status()>& task);

  const Context context_;
  std::optional<net::Listener> listener_;
};

}  // namespace quorate::cli::consul
