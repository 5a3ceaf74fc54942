// The server side of gRPC over HTTP/2, as frontends see it: a Service is asked for a handler per call, and talks back
// through ServerCall.
//
// Implemented over nghttp2 by net/ (h2_server_session.cc). Thread rule: everything on the reactor's thread.
// ServerCall's methods may be called from inside a handler's and never call back into it; a handler is destroyed after
// OnDone, never from inside a ServerCall method.
//
// Invariants:
//  1. OnMessage* then at most one OnHalfClose, then exactly one OnDone ends every call (Finish sent, reset, connection
//  lost, deadline).
//  2. After OnDone the ServerCall is gone: the handler must not touch it again.
//  3. Nothing is read from a connection whose queued output is over its cap, and with WhenRoom no answer is made for
//  it.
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

#include "base/bytes.h"
#include "base/result.h"
#include "net/http/http_server.h"

namespace quorate::net {

// A streaming handler stops producing when queued_bytes() is above this.
inline constexpr std::size_t kCallQueueCapBytes = 256 * 1024;

class ServerCall {
 public:
  virtual ~ServerCall() = default;
  // Queues one message (length prefix added here). Resets the call if it is far past the output limits.
  virtual void Send(std::string message) = 0;
  // The same of a message in pieces, which need not become one string.
  virtual void SendPieces(std::vector<std::string> pieces) {
    std::string message;
    for (std::string& piece : pieces) message += std::exchange(piece, {});
    Send(std::move(message));
  }
  // Sends the only message of a call in parts, so that it is never in memory as a whole. Each part consists of whole
  // fields, and `bytes_after` more bytes follow it. If the call ends before the last part, it is reset.
  // REQUIRES CanSendParts().
  virtual void SendPart(std::string&& /*part*/, std::size_t /*bytes_after*/) {}
  virtual bool CanSendParts() const { return false; }
  // Ends the call with trailers; without a message before it the answer is trailers-only.
  virtual void Finish(const Status& status) = 0;
  // Bytes queued on this call and not yet given to the socket; a streaming handler stops producing above its cap and
  // goes on in OnWritable.
  virtual std::size_t queued_bytes() const = 0;
  // Whether an answer of the size may be added to what the connection, and all together, hold for their clients.
  virtual bool HasRoom(AnswerSize size) const = 0;
  // Runs `start` once HasRoom; from inside if it has, never if the call ends before. For an answer that is made long
  // after its request was taken in. Ends the call's reservation.
  virtual void WhenRoom(AnswerSize size, std::function<void()> start) = 0;
  // An answer of about so many bytes is being made: they count as queued until Send or the end of the call.
  virtual void Reserve(std::size_t bytes) = 0;
  virtual std::optional<std::string> metadata(std::string_view lower_case_name) const = 0;
  virtual std::uint64_t deadline_ns() const = 0;  // monotonic, from grpc-timeout; 0 = none
  virtual std::string peer() const = 0;           // for the log
  // The common name of the client's verified certificate; empty without one.
  virtual std::string certificate_name() const { return {}; }
  virtual const ConnectionOrigin* entrance() const { return nullptr; }  // of its connection (net/connection_origin.h)
  // From Open: which of the listeners that share the port serves such calls best, 1 for the first that was shared with.
  // A connection whose calls agree goes there when none is open, and back when they no longer say so.
  virtual void Prefer(std::size_t listener) { (void)listener; }
  // Returns the description of the client's request. It is null for a call that the server makes itself.
  virtual requests::Request* request() { return nullptr; }
  // As HttpExchange::WhenDraining.
  virtual bool WhenDraining(std::function<void()>&& /*end*/) { return true; }
};

class CallHandler {
 public:
  virtual ~CallHandler() = default;
  virtual void OnMessage(std::string_view message) = 0;  // valid during the call only
  virtual void OnHalfClose() = 0;                        // the client has no more messages
  virtual void OnWritable() {}                           // queued_bytes() fell below half the cap
  virtual void OnDone() = 0;                             // over, for whatever reason; release what belongs to the call
};

class GrpcService {
 public:
  virtual ~GrpcService() = default;
  // `path` is "/package.Service/Method". Empty: UNIMPLEMENTED is answered.
  virtual std::unique_ptr<CallHandler> Open(std::string_view path, ServerCall& call) = 0;
  // For kMayHaveRunTrailer (net/http/grpc.h); nothing: it is not sent.
  virtual std::optional<bool> MayHaveRun(const Status& failed) const {
    (void)failed;
    return std::nullopt;
  }
  // For the words of UNIMPLEMENTED: whether `service` ("package.Service") exists with other methods.
  virtual bool HasService(std::string_view service) const {
    (void)service;
    return false;
  }
};

}  // namespace quorate::net
