// OldClientProbe asks once at the client addresses of an old member which cluster serves there. It finds a server that
// has no peer port. node/membership/old_site.h explains the rules.
//
// Runs on the main thread. Destroying the probe cancels it.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "net/client/http_client.h"
#include "node/config/config.h"

namespace quorate::server {

class OldClientProbe {
 public:
  struct Context {
    net::Reactor& reactor;
    env::Executor& executor;
    std::shared_ptr<env::TlsContext> tls;  // From OpenDiallingTls.
    ClusterId own_cluster;
  };
  // Takes the problem, as in health::OldAddress. The problem is empty if no other cluster was found.
  using Done = std::function<void(const std::string& problem)>;

  // Returns the context for https addresses, or null if the client port's files cannot be used.
  static std::shared_ptr<env::TlsContext> OpenDiallingTls(const env::TlsOptions& client_port);

  // If there is no address to ask, `done` runs before the constructor returns. `context` must outlive the probe.
  OldClientProbe(const Context& context, std::vector<ClientAddress> addresses, Done done);

 private:
  void AskNext();
  std::string Diagnose(const ClientAddress& address, const Result<net::HttpReply>& reply) const;

  const Context& context_;
  std::vector<ClientAddress> remaining_;
  const Done done_;
  std::optional<net::HttpClient> client_;
  std::unique_ptr<net::HttpClient::Call> call_;
};

}  // namespace quorate::server
