// LocalRequests runs requests that the server itself makes to Consul's API, on behalf of the web console. They pass the
// same checks as requests from a socket.
//
// Runs on the main thread. It must be destroyed before the Api.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "base/lifetime_guard.h"
#include "env/executor.h"
#include "frontend/consul/api.h"

namespace quorate::server::consul {

class LocalRequests {
 public:
  using Done = std::function<void(net::HttpResponse)>;

  LocalRequests(frontend::consul::Api& api, env::Executor& executor);
  ~LocalRequests();  // Answers the unfinished requests with status 503.

  // Calls `done` exactly once, from the executor.
  void Start(net::HttpRequest request, const std::string& peer, const frontend::consul::ConsoleCaller& caller,
             Done done);

 private:
  class Exchange;

  frontend::consul::Api& api_;
  env::Executor& executor_;
  std::map<std::uint64_t, std::unique_ptr<Exchange>> running_;
  std::uint64_t last_id_ = 0;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::server::consul
