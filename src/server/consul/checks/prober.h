// Prober: runs an HTTP, TCP or gRPC check once.
//
// Owned by Schedule. Thread rule: the reactor's thread. Invariants:
//  1. A name is resolved once, and only addresses of it that reach.h allows are called. No redirect is followed.
//  2. A probe ends within its time-out, and reads no more of a body than its output can hold.
//  3. `done` is called once, from the loop, unless the probe was destroyed, which it may do. No probe outlives this.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "coord/consul/records.h"
#include "env/posix/tls_context.h"
#include "net/reactor.h"
#include "server/consul/checks/resolver.h"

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

  // REQUIRES HasTarget (target.h).
  [[nodiscard]] std::unique_ptr<Probe> Start(const coord::consul::CheckDefinition& definition, Done done);

 private:
  class ProbeImpl;
  Result<std::shared_ptr<env::TlsContext>> GetTlsContext(bool skip_verify, bool http2);

  net::Reactor& reactor_;
  env::Executor& executor_;
  const std::vector<net::IpNetwork> allowed_networks_;
  Resolver resolver_;
  std::shared_ptr<env::TlsContext> tls_[2][2];  // by the arguments of Tls: reading the system's CAs is dear
};

}  // namespace quorate::server::consul
