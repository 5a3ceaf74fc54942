// Recursors forwards DNS queries to other resolvers, and tries one after the other. It runs on the agent's thread, and
// must be destroyed before the event loop's context.
//
// Each attempt has its own connected socket, so the kernel picks a random port and drops other senders' datagrams.
#pragma once

#include <cstdint>
#include <functional>
#include <random>
#include <string>
#include <vector>

#include "base/lifetime_guard.h"
#include "base/result.h"
#include "env/posix/asio_executor.h"
#include "env/posix/host_port.h"
#include "frontend/dns/settings.h"

namespace quorate::cli::consul {

class Recursors {
 public:
  using Done = std::function<void(std::string response)>;

  // `settings` gives the timeout and the order. It must outlive this object, and may change.
  Recursors(env::AsioExecutor& executor, const frontend::dns::Settings& settings, std::uint64_t seed)
      : executor_(executor), settings_(settings), random_(seed) {}
  // Each address is HOST or HOST:PORT. A host name is resolved now, which may block. Replaces the previous addresses,
  // unless it fails.
  Status Open(const std::vector<std::string>& addresses);
  bool empty() const { return servers_.empty(); }

  // Calls `done` once, with the first response that is NOERROR or NXDOMAIN, or else with an empty string.
  void Resolve(const std::string& query, bool over_tcp, Done done);

 private:
  class Attempt;

  // Tries the last of `untried` first.
  void TryNext(std::vector<env::HostPort> untried, const std::string& query, bool over_tcp, Done done);

  env::AsioExecutor& executor_;
  const frontend::dns::Settings& settings_;
  std::minstd_rand random_;
  std::vector<env::HostPort> servers_;  // The hosts are IP addresses.
  LifetimeGuard lifetime_;
};

}  // namespace quorate::cli::consul
