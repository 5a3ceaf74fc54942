// Recursors forwards DNS queries to other resolvers, and tries them in order. It runs on the agent's thread, and must
// be destroyed before the event loop's context.
//
// Each attempt has its own connected socket, so the kernel picks a random port and drops other senders' datagrams.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include "base/lifetime_guard.h"
#include "base/result.h"
#include "env/posix/asio_executor.h"
#include "env/posix/host_port.h"

namespace quorate::cli::consul {

class Recursors {
 public:
  using Done = std::function<void(std::string response)>;

  explicit Recursors(env::AsioExecutor& executor) : executor_(executor) {}
  // Each address is HOST or HOST:PORT. A host name is resolved now, which may block. Replaces the previous addresses,
  // unless it fails.
  Status Open(const std::vector<std::string>& addresses);
  bool empty() const { return servers_.empty(); }

  // Calls `done` once, with the first response that is NOERROR or NXDOMAIN, or else with an empty string.
  void Resolve(const std::string& query, bool over_tcp, Done done, std::size_t first_server = 0);

 private:
  class Attempt;

  env::AsioExecutor& executor_;
  std::vector<env::HostPort> servers_;  // The hosts are IP addresses.
  LifetimeGuard lifetime_;
};

}  // namespace quorate::cli::consul
