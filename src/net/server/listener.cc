#include "net/server/listener.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <set>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/limits/refusals.h"
#include "base/log.h"
#include "net/acceptor.h"
#include "net/server/h1_server_session.h"
#include "net/server/h2_server_session.h"
#include "net/stream_offloader.h"
#include "net/tcp_stream.h"
#include "net/tls_stream.h"

namespace quorate::net {
namespace {

constexpr std::string_view kPreface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
constexpr std::chrono::milliseconds kStuckCheck{500};
constexpr std::uint64_t kComplaintsEveryNs = 10'000'000'000;
constexpr std::uint64_t kHandshakeGraceNs = 1'000'000'000;  // Replaces kDrainGraceNs during a TLS handshake.
constexpr std::size_t kCrowd = 4;  // connections at the others, from which on who accepts has enough to do for them
constexpr std::size_t kOthersPerOwn = 2;  // If the listener that accepts takes a share, it takes a third.
constexpr int kComplaintsMax = 10;        // in that time

// A connection that has not said yet what it speaks.
class NewConnection final : public StreamEvents,
                            public ServerConnection,
                            public std::enable_shared_from_this<NewConnection>,
                            private Timer {
 public:
  NewConnection(ServerContext& context, std::unique_ptr<Stream> stream)
      : ServerConnection(context.reactor, *stream), context_(context), stream_(std::move(stream)) {}

  void Start() {
    context_.reactor.Arm(*this, Reactor::NowNs() + (stream_->handshaking() ? context_.limits.header_timeout_ns
                                                                           : context_.limits.http1_idle_timeout_ns));
    stream_->WaitReadable(shared_from_this());
  }

  void OnReadable() override {
    const auto self = shared_from_this();
    if (stream_ == nullptr) return;
    const std::span<char> buffer = context_.reactor.read_buffer();
    const IoResult got = stream_->Read(buffer);
    if (got.state == IoResult::State::kClosed) {
      if (const std::string failure = stream_->failure(); !failure.empty()) Complain(failure);
      return Abort();
    }
    if (got.state == IoResult::State::kWouldBlock) {
      // A TLS handshake is over, and nothing was said yet.
      if (seen_.empty() && !draining_)
        context_.reactor.Arm(*this, Reactor::NowNs() + context_.limits.http1_idle_timeout_ns);
      return stream_->WaitReadable(self);
    }
    if (seen_.empty() && !draining_) context_.reactor.Arm(*this, Reactor::NowNs() + context_.limits.header_timeout_ns);
    seen_.append(buffer.data(), got.bytes);
    const std::string agreed = stream_->protocol();
    const bool undecided = seen_.size() < kPreface.size() && kPreface.starts_with(seen_);
    if (agreed.empty() && undecided) return stream_->WaitReadable(self);
    Disarm();
    if (SpeaksTlsInTheClear()) {  // it gets HTTP's answer, by which clients tell what has happened
      context_.complain(stream_->peer(),
                        "it speaks TLS, and this address does not: write http:// there (the clients' port speaks TLS "
                        "with --cert-file and --key-file)");
    }
    if (std::string name = stream_->server_name(); !name.empty()) {
      ConnectionOrigin named = entrance() == nullptr ? ConnectionOrigin() : *entrance();
      named.server_name = std::move(name);
      stream_->entrance = std::make_shared<ConnectionOrigin>(std::move(named));
    }
    if (context_.limits.offloads_streams && context_.reactor.offloader != nullptr)
      stream_ = context_.reactor.offloader->Wrap(std::move(stream_));
    if (agreed == "h2" || (agreed.empty() && std::string_view(seen_).starts_with(kPreface))) {
      if (!context_.limits.http2) return Abort();
      Become(std::make_shared<H2ServerSession>(context_, std::move(stream_)));
    } else {
      Become(std::make_shared<H1ServerSession>(context_, std::move(stream_)));
    }
  }
  void OnWritable() override {}
  void Drain() override {
    if (std::exchange(draining_, true) || stream_ == nullptr) return;
    context_.reactor.Arm(*this, Reactor::NowNs() + (stream_->handshaking() ? kHandshakeGraceNs : kDrainGraceNs));
  }
  void EndWaits() override { ends_waits_ = true; }
  const ConnectionOrigin* entrance() const override { return stream_->entrance.get(); }
  void Abort() override {
    if (stream_ == nullptr) return;
    const auto self = shared_from_this();
    Disarm();
    stream_->Close();
    stream_ = nullptr;
    context_.forget(this);
  }

 private:
  void OnTimer() override {
    if (stream_->handshaking() && !draining_) Complain("the TLS handshake did not end in time");
    Abort();
  }

  bool SpeaksTlsInTheClear() const { return stream_->socket() >= 0 && seen_.starts_with("\x16\x03"); }

  void Complain(const std::string& why) {
    ++context_.metrics.tls_failures;
    context_.complain(stream_->peer(), why);
  }

  template <class Session>
  void Become(const std::shared_ptr<Session>& session) {
    context_.become(this, session);
    if (ends_waits_) session->EndWaits();
    session->Start(seen_);
    if (draining_) session->Drain();
  }

  ServerContext& context_;
  std::unique_ptr<Stream> stream_;
  std::string seen_;
  bool draining_ = false;
  bool ends_waits_ = false;
};

}  // namespace

class Listener::Impl : public std::enable_shared_from_this<Listener::Impl> {
 public:
  Impl(Reactor& reactor, ServerLimits server_limits, GrpcService* grpc, HttpService* http)
      : limits(server_limits),
        port_awake_max(limits.connections_awake),
        stuck_check(reactor.context()),
        context{reactor,
                limits,
                metrics,
                grpc,
                http,
                [this](std::shared_ptr<Flushable> hungry) { Starve(std::move(hungry)); },
                [this] { FeedStarved(); },
                [this](ServerConnection* gone) { Forget(gone); },
                [this](const std::string& who, const std::string& why) { Complain(who, why); },
                [this](ServerConnection* old, std::shared_ptr<ServerConnection> fresh) {
                  connections.erase(old);
                  ServerConnection* key = fresh.get();
                  connections.emplace(key, std::move(fresh));
                }} {}

  void Forget(ServerConnection* gone) {
    gone->client().Detach();
    --metrics.connections_open;
    --assigned;
    context.OverTotalOutput();
    // Its destruction waits for the end of the turn: it is usually running.
    const auto found = connections.find(gone);
    if (found == connections.end()) return;
    boost::asio::post(context.reactor.context(), [keep = std::move(found->second), self = shared_from_this()] {});
    connections.erase(found);
    TellDrained();
  }

  void Complain(const std::string& who, const std::string& why) {
    const std::uint64_t now = Reactor::NowNs();
    if (now - complaints.since_ns >= kComplaintsEveryNs) complaints = {now, 0};
    if (++complaints.count <= kComplaintsMax) LogWarn("connection from " + who + " closed: " + why);
  }

  // While all together hold too much for clients who do not take it, somebody waits: it is looked whose fault that is.
  void Starve(std::shared_ptr<Flushable> hungry) {
    starved.insert(std::move(hungry));
    if (std::exchange(checking, true)) return;
    stuck_check.expires_after(kStuckCheck);
    stuck_check.async_wait([self = shared_from_this()](const boost::system::error_code& error) {
      if (error) return;
      self->checking = false;
      self->AbortStuck();
      for (Impl* other : *self->port) {
        if (other != self.get()) boost::asio::post(other->context.reactor.context(), [other] { other->AbortStuck(); });
      }
      self->FeedStarved();  // who still finds no room starves again
    });
  }

  void AbortStuck() {
    // The clock starts at zero when the machine boots.
    const std::uint64_t since = std::max(Reactor::NowNs(), limits.stuck_after_ns) - limits.stuck_after_ns;
    ForEach([since](ServerConnection& connection) { connection.AbortIfStuck(since); });
  }

  void FeedStarved() {
    for (const auto& hungry : std::exchange(starved, {})) context.reactor.QueueFlush(hungry);
  }

  void TellDrained() {
    if (drained && connections.empty()) std::exchange(drained, nullptr)();
  }

  std::size_t AtOthers() const {
    std::size_t open = 0;
    for (const Impl* one : *port) open += one == this ? 0 : one->assigned.load();
    return open;
  }

  // Of the listener that accepts, from any thread. Who comes to it leaves the others two short of a crowd: nobody is
  // sent to and fro.
  bool Crowded() const { return AtOthers() >= kCrowd; }
  bool HasRoom() const {
    if (!Crowded()) return assigned < limits.connections_kept;
    return TakesShare() && kOthersPerOwn * (assigned + 1) < AtOthers();
  }
  bool HasTooMany() const {
    if (!Crowded()) return assigned > limits.connections_kept;
    return !TakesShare() || kOthersPerOwn * assigned > AtOthers() + kOthersPerOwn;
  }
  // A call costs its listener's thread more than it costs the group. So a single other listener would be saturated
  // while the thread that accepts is mostly idle.
  bool TakesShare() const { return port->size() == 2 && limits.connections_kept > 0; }

  // From the listener that accepts, connections go to who has the fewest; from the others, back to it.
  Impl* Taker() const {
    if (this != port->front()) return port->front();
    return *std::min_element(port->begin() + 1, port->end(),
                             [](const Impl* a, const Impl* b) { return a->assigned < b->assigned; });
  }

  // Counts a connection for another listener, and calls `take` with that on its thread.
  template <class Take>
  static void HandOver(Impl* taker, Take take) {
    ++taker->assigned;
    boost::asio::post(taker->context.reactor.context(), [taker, take = std::move(take)]() mutable {
      if (taker->accepting) return take(*taker);
      --taker->assigned;
    });
  }

  std::optional<std::size_t> BetterElsewhere(Whereabouts& whereabouts) const {
    const Impl& first = *port->front();
    if (const std::optional<std::size_t> goal = whereabouts.Goal(number)) {
      return *goal != number && *goal < port->size() && (*port)[*goal]->accepting ? goal : std::nullopt;
    }
    // Two others may have seen the same room.
    const bool goes = number == 0 ? HasTooMany() : first.accepting && first.HasRoom();
    return goes ? std::optional(Taker()->number) : std::nullopt;
  }

  void Move(ServerConnection* from, std::unique_ptr<MovingConnection> moving, std::size_t to, Whereabouts whereabouts) {
    Forget(from);
    HandOver((*port)[to], [moving = std::move(moving), whereabouts](Impl& taker) {
      ++taker.metrics.connections_open;
      moving->stream->Attach(taker.context.reactor);
      const auto session = std::make_shared<H2ServerSession>(taker.context, std::move(moving->stream));
      taker.connections.emplace(session.get(), session);
      session->Continue(std::exchange(moving->session, nullptr), whereabouts);
      taker.draining ? DrainFully(*session) : DrainIfRemoved(*session);
    });
  }

  // `own`: those of its address, where that is one among many.
  bool Refuses(std::size_t own) {
    const std::size_t open = assigned + AtOthers() + added.size() + static_cast<std::size_t>(place.use_count() - 1);
    if (open + own / 4 < limits.max_connections) return false;
    ++metrics.connections_refused;
    CountRefusal(Limit::kConnections, {});
    return true;
  }

  void Assign(Acceptor::Protocol::socket socket, const std::shared_ptr<env::TlsContext>& tls,
              const std::shared_ptr<ListenAddress>& address = nullptr, const Listener::Take& take = nullptr) {
    if (Refuses(static_cast<std::size_t>(address.use_count()))) return;  // the socket closes itself
    if (take) return take(Wrap(std::move(socket), tls.get(), {address, {}, place}));
    if (port->size() == 1 || (tls == nullptr && HasRoom())) {
      ++assigned;
      return Add(Wrap(std::move(socket), tls.get(), {address}));
    }
    HandOver(Taker(), [socket = std::move(socket), tls, address](Impl& taker) mutable {
      taker.Add(taker.Wrap(std::move(socket), tls.get(), {address}));
    });
  }

  std::unique_ptr<Stream> Wrap(Acceptor::Protocol::socket socket, env::TlsContext* tls,
                               ConnectionOrigin entrance) const {
    std::unique_ptr<Stream> stream = std::make_unique<TcpStream>(context.reactor, std::move(socket));
    if (tls != nullptr) stream = TlsStream::Accept(context.reactor, std::move(stream), *tls);
    if (entrance.address != nullptr) stream->entrance = std::make_shared<ConnectionOrigin>(std::move(entrance));
    return stream;
  }

  static void DrainIfRemoved(ServerConnection& connection) {
    const ConnectionOrigin* entrance = connection.entrance();
    if (entrance != nullptr && entrance->address != nullptr && entrance->address->removed) connection.Drain();
  }

  static void DrainFully(ServerConnection& connection) {
    connection.Drain();
    connection.EndWaits();
  }

  void DrainAll() {
    draining = true;
    ForEach(DrainFully);
  }

  void Add(std::unique_ptr<Stream> stream) {
    ++metrics.connections_accepted;
    ++metrics.connections_open;
    auto connection = std::make_shared<NewConnection>(context, std::move(stream));
    connections.emplace(connection.get(), connection);
    connection->Start();
    if (draining) DrainFully(*connection);
  }

  void StopAccepting() {
    accepting = false;
    for (const auto& acceptor : acceptors) acceptor->Close();
    bound_by_tls.clear();
    for (const auto& [address, acceptor] : added) acceptor->Close();
  }

  void Close() {
    StopAccepting();
    stuck_check.cancel();
    starved.clear();
    ForEach([](ServerConnection& connection) { connection.Abort(); });
  }

  template <class Do>
  void ForEach(Do&& act) {
    std::vector<std::shared_ptr<ServerConnection>> all;
    all.reserve(connections.size());
    for (const auto& [key, connection] : connections) all.push_back(connection);
    for (const auto& connection : all) act(*connection);
  }

  ServerLimits limits;
  const std::size_t port_awake_max;  // ServerLimits::connections_awake, before it is divided.
  // All listeners of the port; the first accepts.
  std::shared_ptr<std::vector<Impl*>> port = std::make_shared<std::vector<Impl*>>(1, this);
  std::size_t number = 0;                 // its place among them
  std::atomic<std::size_t> assigned = 0;  // its connections, with those on their way to it
  std::atomic<bool> accepting = true;
  ServerMetrics metrics;
  std::vector<std::shared_ptr<Acceptor>> acceptors;
  // Their addresses. An address that is listed twice is bound once, unless its TLS settings differ.
  std::map<const env::TlsContext*, std::vector<env::HostPort>> bound_by_tls;
  std::map<const ListenAddress*, std::shared_ptr<Acceptor>> added;
  const std::shared_ptr<const bool> place = std::make_shared<const bool>(true);  // held by each that was given away
  boost::asio::steady_timer stuck_check;
  bool checking = false;
  bool draining = false;
  struct {
    std::uint64_t since_ns = 0;
    int count = 0;
  } complaints;
  std::set<std::shared_ptr<Flushable>> starved;
  ServerContext context;
  std::unordered_map<ServerConnection*, std::shared_ptr<ServerConnection>> connections;
  std::function<void()> drained;
};

Listener::Listener(Reactor& reactor, ServerLimits limits, GrpcService* grpc, HttpService* http)
    : impl_(std::make_shared<Impl>(reactor, limits, grpc, http)) {}

Listener::~Listener() {
  Close();
}

Result<std::uint16_t> Listener::Bind(const env::ListenHost& host, std::uint16_t port,
                                     std::shared_ptr<env::TlsContext> tls) {
  Impl* const impl = impl_.get();  // which closes it
  std::vector<env::HostPort>* const same_kind = &impl_->bound_by_tls[tls.get()];
  const auto acceptor = std::make_shared<Acceptor>(
      impl_->context.reactor.context(),
      [impl, tls = std::move(tls)](Acceptor::Protocol::socket socket) { impl->Assign(std::move(socket), tls); });
  impl_->acceptors.push_back(acceptor);
  Result<std::uint16_t> bound = acceptor->Bind(host, port, same_kind);
  if (!bound.ok()) impl_->StopAccepting();
  return bound;
}

void Listener::ShareWith(Listener& other) {
  for (Impl* const impl : {impl_.get(), other.impl_.get()}) {
    impl->context.better_elsewhere = std::bind_front(&Impl::BetterElsewhere, impl);
    impl->context.move = std::bind_front(&Impl::Move, impl);
  }
  other.impl_->number = impl_->port->size();
  impl_->port->push_back(other.impl_.get());
  other.impl_->port = impl_->port;
  other.impl_->context.held.ShareWith(impl_->context.held);
  other.impl_->context.unfinished.ShareWith(impl_->context.unfinished);
  // Connections are spread about evenly, so this limit can be.
  for (Impl* const impl : *impl_->port) impl->limits.connections_awake = impl_->port_awake_max / impl_->port->size();
}

void Listener::Accept() {
  impl_->accepting = true;
  for (const auto& acceptor : impl_->acceptors) acceptor->Accept();
}

Result<std::uint16_t> Listener::Listen(const env::ListenHost& host, std::uint16_t port,
                                       std::shared_ptr<env::TlsContext> tls) {
  Result<std::uint16_t> bound = Bind(host, port, std::move(tls));
  if (bound.ok()) Accept();
  return bound;
}

Result<std::shared_ptr<ListenAddress>> Listener::Add(const env::ListenHost& host, std::uint16_t port,
                                                     std::shared_ptr<env::TlsContext> tls, std::string label,
                                                     Take take) {
  if (impl_->draining) return Status::Unavailable("the server is stopping");
  if (impl_->added.size() > impl_->limits.max_connections / 4) {
    return Status::Unavailable("cannot listen on port " + std::to_string(port) +
                               ": ports have a quarter of the clients' file descriptors already");
  }
  auto address = std::make_shared<ListenAddress>();
  address->label = std::move(label);
  const auto acceptor = std::make_shared<Acceptor>(
      impl_->context.reactor.context(),
      [impl = impl_.get(), tls = std::move(tls), address, take = std::move(take)](Acceptor::Protocol::socket socket) {
        impl->Assign(std::move(socket), tls, address, take);
      });
  RETURN_IF_ERROR(acceptor->Bind(host, port).status());
  acceptor->Accept();
  impl_->added.emplace(address.get(), acceptor);
  return address;
}

void Listener::Remove(const std::shared_ptr<ListenAddress>& address) {
  address->removed = true;
  impl_->added.extract(address.get()).mapped()->Close();
  for (Impl* one : *impl_->port) {
    boost::asio::post(one->context.reactor.context(), [weak = one->weak_from_this()] {
      if (const auto impl = weak.lock()) impl->ForEach(Impl::DrainIfRemoved);
    });
  }
}

void Listener::Serve(std::unique_ptr<Stream> stream) {
  if (impl_->Refuses(0)) return;
  ++impl_->assigned;
  impl_->Add(std::move(stream));
}

void Listener::Drain(std::function<void()> done) {
  for (const auto& acceptor : impl_->acceptors) acceptor->AcceptQueuedAndClose();
  for (const auto& [address, acceptor] : impl_->added) acceptor->AcceptQueuedAndClose();
  for (Impl* other : *impl_->port) {
    if (other == impl_.get()) continue;
    boost::asio::post(other->context.reactor.context(), [weak = other->weak_from_this()] {
      if (const auto impl = weak.lock()) impl->DrainAll();
    });
  }
  impl_->drained = std::move(done);
  impl_->DrainAll();
  impl_->TellDrained();
}

void Listener::DrainClients(const std::set<std::string>& clients) {
  impl_->ForEach([&clients](ServerConnection& connection) {
    if (clients.contains(connection.client().address)) Impl::DrainFully(connection);
  });
}

std::size_t Listener::open_connections() const {
  return impl_->assigned + impl_->AtOthers();
}

void Listener::Close() {
  impl_->Close();
}

const ServerMetrics& Listener::metrics() const {
  return impl_->metrics;
}

const ServerLimits& Listener::limits() const {
  return impl_->limits;
}

void ServerMetrics::Add(const ServerMetrics& other) {
  using M = ServerMetrics;
  for (const auto number :
       {&M::connections_accepted, &M::connections_refused, &M::connections_open, &M::calls_opened, &M::calls_open,
        &M::http1_requests, &M::protocol_errors, &M::tls_failures, &M::deadlines_exceeded, &M::pings_refused,
        &M::stuck_closed, &M::output_over_cap, &M::unfinished_bytes, &M::output_bytes}) {
    this->*number += other.*number;
  }
  bytes.received += other.bytes.received;
  bytes.sent += other.bytes.sent;
  bytes.unsent += other.bytes.unsent;
  for (const auto& [path, theirs] : other.methods) {
    MethodMetrics& method = methods[path];
    method.started += theirs.started;
    method.messages_received += theirs.messages_received;
    method.messages_sent += theirs.messages_sent;
    for (std::size_t code = 0; code < method.ended.size(); ++code) method.ended[code] += theirs.ended[code];
  }
}

}  // namespace quorate::net
