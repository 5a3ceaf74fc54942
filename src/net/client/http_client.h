// HttpClient sends concurrent requests to one HTTP/1.1 server, and reuses idle connections. It runs on its reactor's
// thread.
//
// Invariants:
// 1. `done` runs exactly once, from the event loop, unless the Call was destroyed first. It may destroy the Call and
//    the client.
// 2. Requests are never retried, and redirects are not followed.
// 3. A request is rejected unsent if its method, target or headers contain a line break.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "base/time_units.h"
#include "env/executor.h"
#include "env/posix/host_port.h"
#include "env/posix/tls_context.h"
#include "net/http/http_server.h"
#include "net/reactor.h"

namespace quorate::net {

struct HttpReply {
  int status = 0;
  std::string status_text = {};                    // For example, "200 OK".
  HttpHeaders headers = {};                        // Names are in lower case.
  std::vector<std::string> raw_header_names = {};  // The same names, as received.
  std::string body = {};
  std::string version = {};  // For example, "HTTP/1.1".
  bool complete = false;     // False if the body exceeded the limit or was cut off.
};

// Transfers bodies of any size in pieces. If either function is set, the timeout restarts with each piece. Each
// function must call its callback, at once or later, for the transfer to continue.
struct HttpStreams {
  std::function<void(BodyCallback)> source = nullptr;  // Supplies the next piece of the request's body.
  // Takes the next piece of a response with status 200. The final reply then has no body.
  std::function<void(const HttpReply& head, std::string piece, std::function<void()> resume)> sink = nullptr;
};

inline constexpr char kHttpTimeoutMessage[] = "no answer in time";

class HttpClient {
 public:
  struct Limits {
    std::uint64_t timeout_ns = 10 * kSecond;  // For the whole call.
    std::uint64_t connect_timeout_ns = 2 * kSecond;
    std::size_t body_bytes = std::size_t{1} << 30;
    std::uint64_t new_connection_ns = 0;  // Is added to both timeouts if there is no idle connection.
  };
  // FAILED_PRECONDITION means that nothing was sent, so the caller may try another server. After UNAVAILABLE, the
  // server may have received the request. INVALID_ARGUMENT means that the request is malformed.
  using Done = std::function<void(Result<HttpReply>)>;
  // Destroying a Call cancels its request.
  class Call {
   public:
    virtual ~Call() = default;
    // These two help to explain a failure.
    virtual bool connected() const = 0;                // The server accepted the connection. TLS may still have failed.
    virtual std::string_view first_bytes() const = 0;  // The start of what the server has sent, if anything.
  };

  // `server` is a TCP address, or a Unix socket in the form "unix://PATH" with port 0.
  HttpClient(Reactor& reactor, env::Executor& executor, env::HostPort server, std::shared_ptr<env::TlsContext> tls);

  // Sends `request`. Sets the header that frames the body, and adds a Host header if there is none.
  [[nodiscard]] std::unique_ptr<Call> Send(const HttpRequest& request, const Limits& limits, Done done,
                                           HttpStreams streams = {});
  void CloseIdle();  // Call after a failure, because idle connections may lead to a dead host.
  const env::HostPort& server() const;

 private:
  struct Pool;
  class Exchange;
  std::shared_ptr<Pool> pool_;
};

}  // namespace quorate::net
