// Plain HTTP as services see it: a request that was received whole, and its answer, made at once, later, or in
// pieces. A websocket is one whose body comes in pieces, too.
//
// Implemented by net/ on the same port as gRPC, for HTTP/1.1 (h1_exchange.h) and HTTP/2 (h2_exchange.h). Thread rule:
// everything on the reactor's thread.
//
// Invariants:
//  1. HttpExchange's methods only queue: they never call the handler and never delete it.
//  2. Exactly one OnDone ends an exchange, from the loop: its answer has left, or its client has gone. After it the
//  exchange is gone.
//  3. With HTTP/1.1 one request of a connection is answered at a time; what waits for the client counts among what all
//  connections hold (ServerLimits), and WhenRoom holds back an answer that there is no room for.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace quorate::requests {
class Request;
}

namespace quorate::net {

struct ConnectionOrigin;

enum class AnswerSize : std::uint8_t { kSmall, kLarge };  // kLarge: perhaps more than kLargeAnswerBytes
inline constexpr std::size_t kLargeAnswerBytes = 64 * 1024;

using HttpHeaders = std::vector<std::pair<std::string, std::string>>;

struct HttpRequest {
  std::string method;
  std::string target;  // path and query
  std::string body;
  HttpHeaders headers = {};  // names in lower case
  bool goes_on = false;      // more of the body comes by HttpHandler::OnBody, or by HttpExchange::ReadBody
  // The common name of the client's verified certificate. Empty if there is none, or if a page of another origin made
  // the request: a browser presents its user's certificate on behalf of any page.
  std::string certificate_name = {};
};
// Null if it has none of that name.
inline const std::string* FindHeader(const HttpHeaders& headers, std::string_view lower_case_name) {
  for (const auto& [name, value] : headers) {
    if (name == lower_case_name) return &value;
  }
  return nullptr;
}

struct HttpResponse {
  int status = 200;
  std::string content_type = "text/plain; charset=utf-8";  // empty: none
  std::string body = {};
  HttpHeaders headers = {};  // besides those of the message's type and length
};

// A body that many responses of one listener have in common.
struct SharedBody {
  std::string bytes;
  mutable std::size_t senders = 0;  // For the listener, which counts the bytes once while any connection sends them.
};

using BodyCallback = std::function<void(std::string piece)>;  // An empty piece ends the body.

class HttpExchange {
 public:
  virtual ~HttpExchange() = default;
  virtual void Respond(HttpResponse response) = 0;  // the whole answer
  // Like Respond, for `head` without a body. Over HTTP/1.1, a client that reads slowly holds no copy of the body.
  virtual void RespondWithShared(HttpResponse head, const std::shared_ptr<const SharedBody>& body) {
    head.body = body->bytes;
    Respond(std::move(head));
  }
  // An answer in pieces: `head` without a body, any number of pieces, the end.
  virtual void Begin(const HttpResponse& head) = 0;
  virtual void Write(std::string piece) = 0;
  virtual void End() = 0;
  // Like End, but lets the client know that the body is incomplete, if the transport can.
  virtual void Abort() { End(); }
  // Requests the next piece of a body that goes on (HttpService::StreamsBody). `then` runs once, possibly before this
  // returns. It does not run if the body is cut off or the request has been answered.
  virtual void ReadBody(BodyCallback&& /*then*/) {}
  // The rest as of ServerCall (grpc_server.h).
  virtual std::size_t queued_bytes() const = 0;
  virtual bool HasRoom(AnswerSize size) const = 0;
  virtual void WhenRoom(AnswerSize size, std::function<void()> start) = 0;
  virtual void Reserve(std::size_t bytes) = 0;
  virtual std::string peer() const = 0;
  virtual requests::Request* request() { return nullptr; }
  virtual const ConnectionOrigin* entrance() const { return nullptr; }
  // For a request that may wait indefinitely, and would so delay a shutdown. If the listener starts to drain before the
  // request is answered, `end` runs once, from the event loop. A later call replaces `end`. Returns false if the
  // listener is draining already, in which case the request must not wait.
  virtual bool WhenDraining(std::function<void()>&& /*end*/) { return true; }
};

class HttpHandler {
 public:
  virtual ~HttpHandler() = default;
  // The next line of a body that goes on, with its end; valid during the call only.
  virtual void OnBody(std::string_view line) { static_cast<void>(line); }
  virtual void OnWritable() {}  // queued_bytes() fell below half of kCallQueueCapBytes, after it was above
  virtual void OnDone() = 0;
};

class HttpService {
 public:
  virtual ~HttpService() = default;
  // Answers now or later, exactly once.
  virtual void Handle(const HttpRequest& request, std::function<void(HttpResponse)> done) = 0;
  // For a request that is answered in pieces, or whose client's departure matters: its handler. Null: Handle is asked.
  virtual std::unique_ptr<HttpHandler> OpenHttp(HttpRequest& request, HttpExchange& exchange) {
    static_cast<void>(request);
    static_cast<void>(exchange);
    return nullptr;
  }
  // Returns true if the request is to be opened as soon as its head has arrived. Its body then has no size limit, and
  // is received only as fast as the handler reads it.
  virtual bool StreamsBody(const HttpRequest& /*head*/) const { return false; }
  // Whether a request for a websocket gets one: then OpenHttp sees a POST whose body are the client's messages, and
  // each piece of the answer is a message. The headers are added to those of the handshake. Nothing: a request like any
  // other.
  virtual std::optional<HttpHeaders> AcceptWebSocket(const HttpRequest& request) {
    static_cast<void>(request);
    return std::nullopt;
  }
};

}  // namespace quorate::net
