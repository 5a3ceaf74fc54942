// HttpClient: requests to one HTTP/1.1 server, any number at once, over connections that it keeps between them.
//
// Used by health checks, the agent and the import from Consul. Thread rule: the reactor's thread. Invariants:
//  1. `done` is called once, from the loop, unless the call was destroyed. It may destroy call and client.
//  2. No request is sent twice and no redirect is followed.
//  3. What would end a line of a request's head is refused, not sent.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "env/executor.h"
#include "env/posix/host_port.h"
#include "env/posix/tls_context.h"
#include "net/http/http_server.h"
#include "net/reactor.h"

namespace quorate::net {

struct HttpReply {
  int status = 0;
  std::string status_text = {};                    // "200 OK"
  HttpHeaders headers = {};                        // names in lower case
  std::vector<std::string> raw_header_names = {};  // those names as they came
  std::string body = {};
  bool complete = false;  // else the body was longer than was asked for, or broke off
};

class HttpClient {
 public:
  struct Limits {
    std::uint64_t timeout_ns = 10'000'000'000;  // of the whole call
    std::uint64_t connect_timeout_ns = 2'000'000'000;
    std::size_t body_bytes = std::size_t{1} << 30;
  };
  // FAILED_PRECONDITION: nothing was sent, so another server may be asked. INVALID_ARGUMENT: it cannot be sent.
  using Done = std::function<void(Result<HttpReply>)>;
  class Call {
   public:
    virtual ~Call() = default;
  };

  HttpClient(Reactor& reactor, env::Executor& executor, env::HostPort server, std::shared_ptr<env::TlsContext> tls);

  // The body's length is added to the headers, and a host if they name none.
  [[nodiscard]] std::unique_ptr<Call> Send(const HttpRequest& request, const Limits& limits, Done done);
  void CloseIdle();  // after a failure: they may lead to a host that is gone
  const env::HostPort& server() const;

 private:
  struct Pool;
  class Exchange;
  std::shared_ptr<Pool> pool_;
};

}  // namespace quorate::net
