// Listener: one server port, on one or more addresses. Accepts connections, tells HTTP/2 (gRPC) from HTTP/1.1 by the
// first bytes, and owns the sessions.
//
// Made by server/ wiring with the services that answer. Thread rule: everything on the reactor's thread; the services
// outlive the listener. Invariants:
//  1. Connections, streams, headers, messages and output are bounded by ServerLimits, over all listeners that share a
//  port together.
//  2. After Close no service is called any more.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "base/result.h"
#include "base/time_histogram.h"
#include "env/posix/host_port.h"
#include "env/posix/tls_context.h"
#include "net/connection_origin.h"
#include "net/http/browser_policy.h"
#include "net/http/grpc_server.h"
#include "net/http/h2_transport.h"
#include "net/reactor.h"
#include "net/shared_sum.h"
#include "requests/request.h"

namespace quorate::net {

// A draining connection that has no open request stays for this long, because a request may be on its way.
inline constexpr std::uint64_t kDrainGraceNs = 200'000'000;

struct ServerLimits {
  std::size_t max_connections = 16'384;
  std::size_t connections_kept = 0;       // by a listener that shares its port
  std::size_t connections_awake = 1'000;  // over it, one that has made no call yet keeps no HTTP/2 session
  // etcd sets none; 4,096 is more than etcdctl, Kubernetes or a lock service keep open on one connection (etcd's own
  // clients share one stream among their watches), and bounds what a connection may hold.
  std::uint32_t max_streams_per_connection = 4'096;
  std::size_t max_message_bytes = 2 * 1024 * 1024;
  std::size_t max_header_list_bytes = 32 * 1024;
  // Messages that have begun to arrive: a connection may always have so much of them, and more while all connections
  // together are below the total. RequestPacer slows a client down before it gets there.
  std::size_t max_unfinished_message_bytes = 8 * 1024 * 1024;
  std::size_t total_unfinished_message_bytes = 64 * 1024 * 1024;
  std::size_t connection_output_bytes = 16 * 1024 * 1024;  // over it, no new request of the connection is begun
  // Of all connections. Over it a connection's cap is kLargeAnswerBytes, no larger answer is begun, and connections
  // that take next to nothing of what they hold for so long are closed.
  std::size_t total_output_bytes = 256 * 1024 * 1024;
  std::uint64_t stuck_after_ns = 30'000'000'000;
  std::uint64_t ping_min_interval_ns = 5'000'000'000;     // etcd's --grpc-keepalive-min-time
  std::uint64_t header_timeout_ns = 10'000'000'000;       // and of a TLS handshake
  std::uint64_t http1_idle_timeout_ns = 120'000'000'000;  // also for a connection that never said anything
  std::size_t http1_header_bytes = 16 * 1024;
  std::size_t http1_body_bytes = 4 * 1024 * 1024;
  bool http2 = true;  // If false, HTTP/2 connections are closed unanswered, so gRPC clients choose another server.
  bool offloads_streams = false;     // Whether its connections may use Reactor::offloader.
  HttpFilter http_filter = nullptr;  // Null admits every request that `browsers` does.
  BrowserPolicy browsers = {};
};

// Calls of one method, since the start.
struct MethodMetrics {
  // Prometheus's own. The first is longer than a tick of the clock they are measured with, which costs next to nothing.
  static constexpr std::array<double, 11> kBounds = {0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10};

  std::uint64_t started = 0;
  std::uint64_t messages_received = 0;
  std::uint64_t messages_sent = 0;
  std::array<std::uint64_t, 17> ended{};  // by the code of their status
  TimeHistogram times{kBounds};           // of the ended ones
};

// Counters since start, gauges where it says so.
struct ServerMetrics {
  std::uint64_t connections_accepted = 0;
  std::uint64_t connections_refused = 0;  // over max_connections
  std::uint64_t connections_open = 0;     // gauge
  std::uint64_t calls_opened = 0;
  std::uint64_t calls_open = 0;  // gauge
  std::uint64_t http1_requests = 0;
  std::uint64_t protocol_errors = 0;
  std::uint64_t tls_failures = 0;  // connections whose TLS handshake failed or did not end
  std::uint64_t deadlines_exceeded = 0;
  std::uint64_t pings_refused = 0;
  std::uint64_t stuck_closed = 0;      // connections that took nothing while all together held too much
  std::uint64_t output_over_cap = 0;   // times a connection's requests had to wait for its output
  std::uint64_t unfinished_bytes = 0;  // gauge: messages that have begun to arrive
  std::uint64_t output_bytes = 0;      // gauge: answers that wait for their clients, or are being made
  TransportBytes bytes;
  std::uint64_t held_bytes() const { return output_bytes + bytes.unsent; }
  std::map<std::string, MethodMetrics, std::less<>> methods;  // that exist, by path
  void Add(const ServerMetrics& other);                       // all but the methods' times
};

// What a listener knows of a connection, whatever it speaks.
class ServerConnection {
 public:
  ServerConnection(const Reactor& reactor, const Stream& stream)
      : client_(reactor.gate, stream.peer(), [this] { Abort(); }) {
    client_.is_relayed = stream.is_relayed();
    if (!stream.handshaking()) client_.certificate_name = stream.certificate_name();
  }
  virtual ~ServerConnection() = default;
  requests::Client& client() { return client_; }
  virtual void Drain() = 0;     // no new calls; closes by itself when the open ones are done
  virtual void Abort() = 0;     // at once
  virtual void EndWaits() = 0;  // Ends its present and future requests that wait; see HttpExchange::WhenDraining.
  // Closes it when it has taken nothing since `since_ns` of what it is owed.
  virtual void AbortIfStuck(std::uint64_t since_ns) { (void)since_ns; }
  virtual const ConnectionOrigin* entrance() const = 0;

 private:
  requests::Client client_;
};

// Where a connection belongs among the listeners that share its port, by their numbers; 0 accepts.
class Whereabouts {
 public:
  void Note(std::uint16_t preferred) {  // of each call; 0: it does not care
    agreeing_ = preferred == last_ ? std::min(agreeing_ + 1, kAgreeing) : 1;
    last_ = preferred;
    if (agreeing_ == kAgreeing) wanted_ = preferred;
  }
  // Which one it is to be with, asked of the one that it is with. Empty: the listeners know best.
  std::optional<std::size_t> Goal(std::size_t here) {
    if (wanted_ == 0) return std::exchange(origin_, std::nullopt);
    if (!origin_) origin_ = static_cast<std::uint16_t>(here);
    return wanted_;
  }

 private:
  static constexpr int kAgreeing = 3;  // calls in a row: who asks several spaces in turn stays where it is

  int agreeing_ = 0;
  std::uint16_t last_ = 0, wanted_ = 0;
  std::optional<std::uint16_t> origin_;  // from where it was called away
};

// What a connection knows of its listener.
struct ServerContext {
  Reactor& reactor;
  const ServerLimits& limits;
  ServerMetrics& metrics;
  GrpcService* grpc;  // either may be null: that protocol is then refused
  HttpService* http;
  std::function<void(std::shared_ptr<Flushable>)> starve;  // flushed again when all together hold less
  std::function<void()> feed;                              // they do
  std::function<void(ServerConnection*)> forget;           // the connection is closed
  std::function<void(const std::string& who, const std::string& why)> complain;      // into the log, not too often
  std::function<void(ServerConnection*, std::shared_ptr<ServerConnection>)> become;  // the first is now the second
  // Of a listener that shares its port: to which a connection should go, if any, and one that does.
  std::function<std::optional<std::size_t>(Whereabouts&)> better_elsewhere = nullptr;
  std::function<void(ServerConnection*, std::unique_ptr<MovingConnection>, std::size_t to, Whereabouts)> move = nullptr;
  SharedSum held = {};
  SharedSum unfinished = {};

  // Of the whole port. The other reactors learn of this one's part by these: ask after each change.
  bool OverTotalOutput() { return held.Update(metrics.held_bytes()) > limits.total_output_bytes; }
  bool OverTotalUnfinished() {
    return unfinished.Update(metrics.unfinished_bytes) > limits.total_unfinished_message_bytes;
  }
};

class Listener {
 public:
  Listener(Reactor& reactor, ServerLimits limits, GrpcService* grpc, HttpService* http);
  Listener(const Listener&) = delete;
  Listener& operator=(const Listener&) = delete;
  ~Listener();

  // Takes the port, one more with each call; who connects waits for Accept, and speaks TLS if `tls` is not null. `port`
  // 0 takes a free one; returns the port. A `host` that is "unix://PATH" is a socket file (env/posix/host_port.h), and
  // has no port. UNAVAILABLE names address and reason, and gives all back.
  Result<std::uint16_t> Bind(const env::ListenHost& host, std::uint16_t port,
                             std::shared_ptr<env::TlsContext> tls = nullptr);
  // `other`, of another reactor, takes connections that this one accepts: each goes to who has the fewest.
  // This one keeps connections_kept while the others have few. If there is only one other, it keeps a third of many.
  // It shakes no hands for TLS. To keep it so, those of HTTP/2 move either way when no call is open; also to where
  // their calls prefer (ServerCall::Prefer).
  // Before that reactor runs; no reactor of the port runs any more when the first of its listeners is destroyed. Each
  // is closed by itself.
  void ShareWith(Listener& other);
  void Accept();  // once, after Bind
  Result<std::uint16_t> Listen(const env::ListenHost& host, std::uint16_t port,
                               std::shared_ptr<env::TlsContext> tls = nullptr);  // both
  // One more address, at any time after Accept; a failure concerns no other. Its connections bear `label` in their
  // Entrance, and leave a fifth of the places that they find to others. With `take` they are only counted here, and
  // speak what that likes.
  using Take = std::function<void(std::unique_ptr<Stream>)>;
  Result<std::shared_ptr<ListenAddress>> Add(const env::ListenHost& host, std::uint16_t port,
                                             std::shared_ptr<env::TlsContext> tls, std::string label,
                                             Take take = nullptr);
  void Remove(const std::shared_ptr<ListenAddress>& address);  // its connections are drained
  void Serve(std::unique_ptr<Stream> stream);                  // that was accepted elsewhere
  // Stops accepting, tells the clients of all listeners of the port to go elsewhere, and ends the requests that wait
  // indefinitely. Other requests are answered. Calls `done`, if set, when this listener's last connection is closed.
  void Drain(std::function<void()> done = nullptr);
  // Drains only this listener's connections from these addresses.
  void DrainClients(const std::set<std::string>& clients);
  std::size_t open_connections() const;  // Of all listeners of the port, without those that a Take has got.
  void Close();                          // at once; every open call gets its OnDone
  const ServerMetrics& metrics() const;  // of its own connections
  const ServerLimits& limits() const;

 private:
  class Impl;
  std::shared_ptr<Impl> impl_;
};

}  // namespace quorate::net
