// Resolver looks up host names that users chose, with the system's resolver. Call it on the executor's thread.
//
// It has its own threads, because Asio's single resolver thread also resolves the addresses of peers, which must not
// wait behind a slow name that a user chose. The destructor does not wait for pending lookups.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "env/executor.h"
#include "env/posix/host_port.h"
#include "net/ip_address.h"

namespace quorate::net {

// Returns true if binding a port on `host` may wait for a name server.
bool NeedsLookup(const std::string& host);

env::ListenHost ToListenHost(const std::string& name, const std::vector<IpAddress>& addresses);

class Resolver {
 public:
  using Addresses = std::vector<IpAddress>;
  using Done = std::function<void(const Result<Addresses>&)>;

  explicit Resolver(env::Executor& executor);
  Resolver(const Resolver&) = delete;
  Resolver& operator=(const Resolver&) = delete;
  ~Resolver();

  // Calls `done` later on the executor. Releasing the returned handle cancels the call.
  [[nodiscard]] std::shared_ptr<Done> Resolve(const std::string& host, Done done);

 private:
  struct SharedState;
  std::shared_ptr<SharedState> shared_;
};

}  // namespace quorate::net
