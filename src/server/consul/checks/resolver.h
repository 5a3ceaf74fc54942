// Resolver: the addresses of the names in checks, by the system's resolver.
//
// It has threads of its own: Asio's one thread also finds the other members, who must not wait behind a user's name.
// Owned by Prober. Thread rule: the executor's thread. Invariant: it is destroyed without waiting for a name server.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "env/executor.h"
#include "net/ip_address.h"

namespace quorate::server::consul {

class Resolver {
 public:
  using Addresses = std::vector<net::IpAddress>;
  using Done = std::function<void(const Result<Addresses>&)>;

  explicit Resolver(env::Executor& executor);
  Resolver(const Resolver&) = delete;
  Resolver& operator=(const Resolver&) = delete;
  ~Resolver();

  // `done` is called from the loop, if what this returns is still held then.
  [[nodiscard]] std::shared_ptr<Done> Resolve(const std::string& host, Done done);

 private:
  struct SharedState;
  std::shared_ptr<SharedState> shared_;
};

}  // namespace quorate::server::consul
