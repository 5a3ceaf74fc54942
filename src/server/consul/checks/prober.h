// Prober runs single probes of HTTP, TCP, UDP and gRPC checks. It runs on the reactor's thread.
//
// Invariants:
// 1. A probe resolves the host name once for each request, and connects only to addresses that network_policy.h allows.
//    This also holds for the requests that follow redirects.
// 2. A probe ends within its timeout, and reads no more of a response body than its output can hold.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "coord/consul/records.h"
#include "env/posix/tls_context.h"
#include "net/reactor.h"
#include "net/resolver.h"

namespace quorate::server::consul {

struct CheckResult {
  std::string status, output;
  friend bool operator==(const CheckResult&, const CheckResult&) = default;
};

class Prober {
 public:
  using Done = std::function<void(CheckResult)>;
  class Probe {
   public:
    virtual ~Probe() = default;
  };

  Prober(net::Reactor& reactor, env::Executor& executor, std::vector<net::IpNetwork> allowed_networks);

  // Starts a probe. `done` is called once, from the event loop, and may destroy the probe. Destroying the probe earlier
  // cancels it, and `done` is not called. The probe must not outlive the Prober.
  // REQUIRES: HasTarget(definition); see target.h.
  [[nodiscard]] std::unique_ptr<Probe> Start(const coord::consul::CheckDefinition& definition, Done done);
  // Sets the CAs that later probes trust, and the certificate that they show. The default is the system's CAs, and
  // none.
  void SetTls(env::TlsOptions options);

 private:
  class ProbeImpl;
  Result<std::shared_ptr<env::TlsContext>> GetTlsContext(bool skip_verify, bool http2);

  net::Reactor& reactor_;
  env::Executor& executor_;
  const std::vector<net::IpNetwork> allowed_networks_;
  net::Resolver resolver_;
  env::TlsOptions tls_options_;
  std::shared_ptr<env::TlsContext> tls_[2][2];  // Cached by [skip_verify][http2]. Loading system CAs is slow.
};

}  // namespace quorate::server::consul
