#include "env/posix/tcp_transport.h"

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <functional>
#include <list>
#include <mutex>
#include <optional>
#include <set>
#include <utility>

#include "base/check.h"
#include "base/codec.h"
#include "base/log.h"
#include "env/posix/asio_executor.h"
#include "env/posix/certificate_names.h"
#include "env/posix/listen_sockets.h"
#include "env/posix/peer_connection.h"
#include "env/posix/posix_clock.h"
#include "env/posix/tcp_dial.h"

namespace quorate::env {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;

constexpr std::uint64_t kAcceptPauseNs = 100'000'000;  // after an accept that failed (no descriptors left, say)
constexpr std::uint64_t kProbeTimeoutNs = 1'000'000'000;
constexpr std::size_t kComplaintsMax = 256;
constexpr std::size_t kGuestsMax = 16;  // members of a cluster that this node does not know yet

struct Peer;

// One connection and how far its handshake has come.
struct Session {
  enum class Stage {
    kAwaitHello,    // accepted
    kProbing,       // Accepted. The hello is from a new process, so the member's own address is being probed.
    kAwaitWelcome,  // dialled, our hello is out
    kAwaitConfirm,  // accepted, our welcome is out
    kUp,
    kRejected,  // our reject is out; waits for the other end to close
  };
  std::shared_ptr<PeerConnection> connection;
  Stage stage = Stage::kAwaitHello;
  Peer* peer = nullptr;  // from kAwaitWelcome or kAwaitConfirm on
  bool dialled = false;
  std::uint64_t attempt = 0;
  PeerHello hello;  // the peer's, once it is accepted
  std::uint8_t version = 0;
  std::unique_ptr<PeerCall> probe;
  std::uint64_t told = 0;  // of this node's position
  TimerId deadline = 0;
  LinkId link;
  std::uint64_t up_since_ns = 0;
  bool closing = false;  // over its queue cap; nothing more is sent
};

struct Peer {
  ReplicaId id;
  HostPort address;
  std::optional<HostPort> other_address;
  HostPort dialled;    // last: one of the two
  bool guest = false;  // it called and was let in; its address is not known
  std::uint32_t feature_level = 0;
  Session* link = nullptr;        // up
  Session* candidate = nullptr;   // in its handshake; at most one
  std::shared_ptr<TcpDial> dial;  // not connected yet; never together with a candidate
  TimerId retry = 0;
  unsigned failures = 0;             // dials since a link has lasted
  std::uint64_t failures_total = 0;  // with the links that were lost
  bool tell_when_up = true;          // the last that the log says is that there is no link
  std::string trouble;               // what the last try to have a link ended with
  std::string known_problem;         // Overrides `trouble`.
};

// Lets the same complaint through once per interval.
class ComplaintLimiter {
 public:
  ComplaintLimiter(const Clock& clock, std::uint64_t interval_ns) : clock_(clock), interval_ns_(interval_ns) {}
  bool Allow(const std::string& what) {
    const std::uint64_t now = clock_.MonotonicNs();
    const auto [found, fresh] = last_.try_emplace(what, now);
    if (!fresh && now - found->second < interval_ns_) return false;
    found->second = now;
    if (last_.size() > kComplaintsMax) last_.clear();
    return true;
  }

 private:
  const Clock& clock_;
  std::uint64_t interval_ns_;
  std::map<std::string, std::uint64_t> last_;
};

// What a handshake that ended so is rejected for; nothing: it was only lost.
std::optional<PeerRejection> RejectionOf(PeerClose how) {
  switch (how) {
    case PeerClose::kLost:
      return std::nullopt;
    case PeerClose::kGarbage:
      return PeerRejection::kMalformed;
    case PeerClose::kTls:
      return PeerRejection::kTls;
    case PeerClose::kNeedsTls:
      return PeerRejection::kNeedsTls;
    case PeerClose::kNoTls:
      return PeerRejection::kNoTls;
  }
  return std::nullopt;
}

PeerGate::Options GateOptions(const TcpTransportOptions& options, std::uint64_t nonce) {
  PeerHello hello;
  hello.version_min = options.version_min;
  hello.version_max = options.version_max;
  hello.cluster = options.cluster;
  hello.sender = options.self;
  hello.incarnation = options.incarnation;
  hello.protocol = options.protocol;
  hello.directory = options.directory;
  hello.feature_level = options.feature_level;
  hello.found = options.found;
  hello.start = options.found ? nonce : 0;
  hello.starts = options.starts;
  return {std::move(hello), options.history, options.known_directories, options.remember_directory};
}

}  // namespace

class TcpTransport::Impl final : public PeerConnectionEvents, public std::enable_shared_from_this<Impl> {
 public:
  Impl(AsioExecutor& executor, Random& random, TcpTransportOptions options)
      : executor_(executor),
        random_(random),
        options_(std::move(options)),
        memory_(options_.memory == nullptr ? own_memory_ : *options_.memory),
        gate_(GateOptions(options_, random.Next()), memory_),
        complaints_(clock_, options_.log_interval_ns) {}

  Status Bind(const std::string& address);
  Status BindConfigured();
  Status Listen(const std::string& address);
  bool listening() const { return !acceptors_.empty(); }
  Status SetPeers(const std::map<ReplicaId, std::string>& peers);
  PeerGate& gate() { return gate_; }
  std::map<ReplicaId, TcpPeerState> peers() const;
  void Condemn(ReplicaId id);
  void CloseLink(ReplicaId id, std::string reason);
  void SetKnownProblem(ReplicaId id, std::string problem) {
    if (const auto peer = peers_.find(id); peer != peers_.end()) peer->second.known_problem = std::move(problem);
  }
  void SetOtherAddress(ReplicaId id, const HostPort& address) {
    if (const auto peer = peers_.find(id); peer != peers_.end()) peer->second.other_address = address;
  }
  void Start(TransportListener* listener);
  void Send(ReplicaId to, std::string_view head, Bytes body);
  std::uint64_t QueuedBytes(ReplicaId to) const;
  void BroadcastOutOfBand(std::string_view frame);
  void Stop();
  std::uint16_t port() const { return acceptors_.front().local_endpoint().port(); }
  TcpTransportCounters counters() const;

  void OnFrame(PeerConnection& connection, PeerFrame frame) override;
  void OnClosed(PeerConnection& connection, const std::string& why, PeerClose how) override;

 private:
  using Stage = Session::Stage;

  // A callback that does nothing once the transport is gone.
  template <class Action>
  auto Guarded(Action action) {
    return [weak = weak_from_this(), action = std::move(action)](auto&&... args) mutable {
      if (const auto self = weak.lock()) action(std::forward<decltype(args)>(args)...);
    };
  }

  bool HasRoomForGuest();
  Peer& PeerOf(const Session& session, ReplicaId sender);
  std::optional<PeerRejection> CheckHello(const Peer* dialled, const PeerHello& theirs);
  void Probe(Session& session, const Peer& peer, const PeerHello& hello);
  void TellPosition(Session& session);
  void TellPositions();

  void Accept(tcp::acceptor& acceptor);
  void OnAccept(tcp::acceptor& acceptor, const boost::system::error_code& error, tcp::socket socket);
  void MakeRoomForHandshake();
  Session& AddSession(tcp::socket socket, Stage stage, const Peer* dialled);
  void Drop(Session& session);
  void OnDeadline(Session& session);

  Status CheckCertificate(const Session& session, ReplicaId sender) const;
  void OnHello(Session& session, const PeerFrame& frame);
  void AnswerHello(Session& session, const PeerHello& hello);
  void OnJoin(Session& session, const PeerFrame& frame);
  void OnWelcome(Session& session, const PeerFrame& frame);
  bool YieldsTo(Peer& peer, const PeerHello& hello);
  void Reject(Session& session, PeerRejection reason, const PeerHello& theirs, const std::string& detail = {});
  void OnRejected(const Session& session, PeerRejection reason);
  void Complain(PeerRejection reason, const Session& session, const PeerHello& theirs, const std::string& detail = "");
  void Promote(Session& session);
  void Lose(Session& session, const std::string& why);

  void Redial(Peer& peer);
  void Dial(Peer& peer);
  void OnDialled(Peer& peer, TcpDial::Outcome outcome, tcp::socket socket, const std::string& error);
  void StopDialling(Peer& peer);
  std::uint64_t BackOffNs(const Peer& peer);

  AsioExecutor& executor_;
  Random& random_;
  const TcpTransportOptions options_;
  IncarnationTracker own_memory_;
  IncarnationTracker& memory_;
  PeerGate gate_;
  PosixClock clock_;
  ComplaintLimiter complaints_;
  std::list<tcp::acceptor> acceptors_;
  std::vector<HostPort> bound_;            // Their addresses.
  TransportListener* listener_ = nullptr;  // set while running
  std::map<ReplicaId, Peer> peers_;        // nodes stay where they are: sessions point at them
  std::map<const PeerConnection*, Session> sessions_;
  std::mutex linked_mutex_;
  std::set<PeerConnection*> linked_;  // The connections of all links, for other threads.
  std::uint64_t last_link_ = 0;
  std::uint64_t last_attempt_ = 0;
  PeerTraffic traffic_;
  TcpTransportCounters counters_;
};

Status TcpTransport::Impl::Bind(const std::string& address) {
  const Result<HostPort> wanted = ParseHostPort(address);
  if (!wanted.ok()) return Status::InvalidArgument(options_.listen_flag + ": " + wanted.status().message());
  auto sockets = ListenOnTcp(executor_.context(), wanted->host, wanted->port, &bound_);
  if (!sockets.ok())
    return Status::Unavailable(options_.listen_flag + " " + address + ": cannot listen: " + sockets.status().message());
  for (tcp::acceptor& socket : *sockets) acceptors_.push_back(std::move(socket));
  return Status::Ok();
}

Status TcpTransport::Impl::BindConfigured() {
  if (options_.listen.empty()) return Status::Ok();
  RETURN_IF_ERROR(Bind(options_.listen));
  for (const HostPort& address : options_.also_listen) RETURN_IF_ERROR(Bind(address.ToString()));
  return Status::Ok();
}

Status TcpTransport::Impl::Listen(const std::string& address) {
  if (listening()) return Status::Ok();
  RETURN_IF_ERROR(Bind(address));
  if (listener_ == nullptr) return Status::Ok();
  for (tcp::acceptor& acceptor : acceptors_) Accept(acceptor);
  return Status::Ok();
}

std::map<ReplicaId, TcpPeerState> TcpTransport::Impl::peers() const {
  std::map<ReplicaId, TcpPeerState> out;
  for (const auto& [id, peer] : peers_) {
    TcpPeerState& state = out[id];
    state.feature_level = peer.feature_level;
    state.failures = peer.failures_total;
    if (peer.link == nullptr) {
      state.trouble = peer.known_problem.empty() ? peer.trouble : peer.known_problem;
      continue;
    }
    state.linked = true;
    state.linked_since_ns = peer.link->up_since_ns;
    state.round_trip_ns = peer.link->connection->round_trip_ns();
  }
  return out;
}

Status TcpTransport::Impl::SetPeers(const std::map<ReplicaId, std::string>& peers) {
  std::map<ReplicaId, HostPort> wanted;
  for (const auto& [id, address] : peers) {
    if (id == options_.self) continue;
    Result<HostPort> parsed = ParseHostPort(address);
    if (!parsed.ok()) return parsed.status();
    wanted.emplace(id, std::move(parsed).value());
  }
  for (auto it = peers_.begin(); it != peers_.end();) {
    Peer& peer = it->second;
    if (wanted.count(it->first) != 0) {
      ++it;
      continue;
    }
    StopDialling(peer);
    if (peer.candidate != nullptr) Drop(*peer.candidate);
    const LinkId link = peer.link == nullptr ? LinkId() : peer.link->link;
    if (peer.link != nullptr) Drop(*peer.link);
    const ReplicaId gone = it->first;
    it = peers_.erase(it);
    if (link) {
      ++counters_.links_lost;
      executor_.Post(Guarded([this, gone, link] { listener_->OnLinkDown(gone, link); }));
    }
  }
  for (const auto& [id, address] : wanted) {
    Peer& peer = peers_[id];
    const auto other = options_.other_addresses.find(id);
    if (peer.address != address) peer.other_address.reset();
    if (!peer.id && other != options_.other_addresses.end()) peer.other_address = other->second;
    peer.id = id;
    peer.address = address;
    peer.guest = false;
    if (listener_ != nullptr) Redial(peer);
  }
  return Status::Ok();
}

void TcpTransport::Impl::Start(TransportListener* listener) {
  CHECK(listener_ == nullptr && listener != nullptr) << "started twice";
  listener_ = listener;
  for (tcp::acceptor& acceptor : acceptors_) Accept(acceptor);
  for (auto& [id, peer] : peers_) Redial(peer);
  if (options_.position) TellPositions();
}

void TcpTransport::Impl::Stop() {
  boost::system::error_code ignored;
  for (tcp::acceptor& acceptor : acceptors_) acceptor.close(ignored);
  for (auto& [id, peer] : peers_) StopDialling(peer);
  while (!sessions_.empty()) Drop(sessions_.begin()->second);
}

TcpTransportCounters TcpTransport::Impl::counters() const {
  TcpTransportCounters all = counters_;
  all.frames_sent = traffic_.frames_sent;
  all.frames_received = traffic_.frames_received;
  all.bytes_sent = traffic_.bytes_sent;
  all.bytes_received = traffic_.bytes_received;
  all.writes = traffic_.writes;
  return all;
}

void TcpTransport::Impl::BroadcastOutOfBand(std::string_view frame) {
  const std::lock_guard lock(linked_mutex_);
  for (PeerConnection* connection : linked_) connection->SendOutOfBand(frame);
}

void TcpTransport::Impl::Send(ReplicaId to, std::string_view head, Bytes body) {
  const auto found = peers_.find(to);
  if (found == peers_.end() || found->second.link == nullptr || found->second.link->closing) return;
  Session& session = *found->second.link;
  const std::size_t size = head.size() + body.size();
  const bool too_large = size > options_.frame_bytes_max;
  if (!too_large && session.connection->queued_bytes() + size <= options_.queue_bytes_max) {
    TellPosition(session);
    session.connection->Send(PeerFrameKind::kMessage, std::move(body), head);
    return;
  }
  // A gap in the middle of a link would be worse than its end. The listener hears of it later, never from here.
  ++counters_.queue_overflows;
  session.closing = true;
  const std::string why = too_large ? "a frame of " + std::to_string(size) + " bytes is over the limit"
                                    : "its send queue is full: it does not read fast enough";
  executor_.Post(Guarded([this, to, link = session.link, why] {
    const auto again = peers_.find(to);
    if (again == peers_.end() || again->second.link == nullptr || again->second.link->link != link) return;
    Lose(*again->second.link, why);
  }));
}

std::uint64_t TcpTransport::Impl::QueuedBytes(ReplicaId to) const {
  const auto found = peers_.find(to);
  return found == peers_.end() || found->second.link == nullptr ? 0 : found->second.link->connection->queued_bytes();
}

// ---- Connections

void TcpTransport::Impl::Accept(tcp::acceptor& acceptor) {
  acceptor.async_accept(Guarded([this, &acceptor](const boost::system::error_code& error, tcp::socket socket) {
    OnAccept(acceptor, error, std::move(socket));
  }));
}

void TcpTransport::Impl::OnAccept(tcp::acceptor& acceptor, const boost::system::error_code& error, tcp::socket socket) {
  if (!acceptor.is_open()) return;
  if (error) {
    if (complaints_.Allow("accept")) LogWarn("peer port: cannot accept a connection: " + error.message());
    executor_.After(kAcceptPauseNs, Guarded([this, &acceptor] { Accept(acceptor); }));
    return;
  }
  MakeRoomForHandshake();
  AddSession(std::move(socket), Stage::kAwaitHello, nullptr);
  Accept(acceptor);
}

void TcpTransport::Impl::MakeRoomForHandshake() {
  std::size_t waiting = 0;
  Session* oldest = nullptr;
  for (auto& [key, session] : sessions_) {
    if (session.dialled || session.stage == Stage::kUp) continue;
    ++waiting;
    if (oldest == nullptr || session.deadline < oldest->deadline) oldest = &session;  // timer ids rise
  }
  if (waiting < options_.handshakes_max) return;
  Complain(PeerRejection::kTooMany, *oldest, {});
  Peer* const peer = oldest->peer;
  Drop(*oldest);
  if (peer != nullptr) Redial(*peer);
}

Session& TcpTransport::Impl::AddSession(tcp::socket socket, Stage stage, const Peer* dialled) {
  auto connection = std::make_shared<PeerConnection>(std::move(socket), this, &traffic_);
  if (options_.tls != nullptr && dialled == nullptr) connection->AcceptTls(*options_.tls);
  if (options_.tls != nullptr && dialled != nullptr) connection->DialTls(*options_.tls, dialled->dialled.host);
  Session& session = sessions_[connection.get()];
  session.connection = connection;
  session.stage = stage;
  session.deadline = executor_.After(options_.handshake_timeout_ns, Guarded([this, key = connection.get()] {
                                       const auto found = sessions_.find(key);
                                       if (found != sessions_.end()) OnDeadline(found->second);
                                     }));
  connection->StartReading();
  return session;
}

// Forgets a session and closes its connection. Tells nobody.
void TcpTransport::Impl::Drop(Session& session) {
  executor_.Cancel(session.deadline);
  if (Peer* const peer = session.peer) {
    if (peer->candidate == &session) peer->candidate = nullptr;
    if (peer->link == &session) {
      peer->link = nullptr;
      --counters_.links_open;
      const std::lock_guard lock(linked_mutex_);
      linked_.erase(session.connection.get());
    }
  }
  const auto connection = session.connection;
  connection->Close();
  sessions_.erase(connection.get());
}

void TcpTransport::Impl::OnDeadline(Session& session) {
  if (session.stage != Stage::kRejected) Complain(PeerRejection::kTimeout, session, {});
  Peer* const peer = session.peer;
  if (peer != nullptr) peer->trouble = "no answer to the handshake";
  Drop(session);
  if (peer != nullptr) Redial(*peer);
}

void TcpTransport::Impl::OnFrame(PeerConnection& connection, PeerFrame frame) {
  const auto found = sessions_.find(&connection);
  if (found == sessions_.end()) return;
  Session& session = found->second;
  const auto is = [&](Stage stage, PeerFrameKind kind) { return session.stage == stage && frame.kind == kind; };
  if (is(Stage::kUp, PeerFrameKind::kMessage)) {
    listener_->OnFrame(session.peer->id, session.link, std::move(frame.payload));
  } else if (is(Stage::kUp, PeerFrameKind::kPosition)) {
    memory_.OnPosition(session.peer->id, Reader(frame.payload.view()).GetVarint());
  } else if (is(Stage::kUp, PeerFrameKind::kLives)) {
    Reader r(frame.payload.view());
    if (std::optional<KnownPeers> known = GetKnownPeers(&r)) gate_.OnRecords(*std::move(known));
  } else if (is(Stage::kAwaitHello, PeerFrameKind::kHello)) {
    OnHello(session, frame);
  } else if (is(Stage::kAwaitHello, PeerFrameKind::kJoin) && options_.on_join) {
    OnJoin(session, frame);
  } else if (is(Stage::kAwaitWelcome, PeerFrameKind::kWelcome)) {
    OnWelcome(session, frame);
  } else if (is(Stage::kAwaitConfirm, PeerFrameKind::kConfirm)) {
    Promote(session);
  } else if (frame.kind == PeerFrameKind::kReject && session.stage != Stage::kUp) {
    const auto reason = DecodePeerReject(frame.payload.view()).value_or(PeerRejection::kMalformed);
    OnRejected(session, reason);
    OnClosed(connection, "it refused this node: " + std::string(PeerRejectionName(reason)), PeerClose::kLost);
  } else if (session.stage != Stage::kRejected) {
    OnClosed(connection, "a frame out of turn", PeerClose::kGarbage);
  }
}

void TcpTransport::Impl::OnClosed(PeerConnection& connection, const std::string& why, PeerClose how) {
  const auto found = sessions_.find(&connection);
  if (found == sessions_.end()) return;
  Session& session = found->second;
  if (session.stage == Stage::kUp) {
    if (how == PeerClose::kGarbage) ++counters_.bad_frames;
    return Lose(session, why);
  }
  const std::optional<PeerRejection> reason = RejectionOf(how);
  if (reason && session.stage != Stage::kRejected) Complain(*reason, session, {}, why);
  Peer* const peer = session.peer;
  if (peer != nullptr) peer->trouble = why;
  Drop(session);
  if (peer != nullptr) Redial(*peer);
}

// ---- The handshake

// Forgets the guests that have left.
bool TcpTransport::Impl::HasRoomForGuest() {
  std::size_t guests = 0;
  for (auto it = peers_.begin(); it != peers_.end();) {
    const Peer& peer = it->second;
    const bool left = peer.guest && peer.link == nullptr && peer.candidate == nullptr;
    guests += peer.guest && !left ? 1 : 0;
    it = left ? peers_.erase(it) : std::next(it);
  }
  return guests < kGuestsMax;
}

Peer& TcpTransport::Impl::PeerOf(const Session& session, ReplicaId sender) {
  const auto [found, fresh] = peers_.try_emplace(sender);
  Peer& peer = found->second;
  if (!fresh) return peer;
  peer.id = sender;
  peer.guest = true;
  if (const Result<HostPort> from = ParseHostPort(session.connection->remote()); from.ok()) peer.address = *from;
  return peer;
}

// Of who calls: a CA signs for more machines than the members. Who would be a guest needs some member's host.
Status TcpTransport::Impl::CheckCertificate(const Session& session, ReplicaId sender) const {
  const X509* const shown = session.connection->certificate();
  if (shown == nullptr || options_.tls->options().hosts != TlsOptions::Hosts::kMembers) return Status::Ok();
  const auto found = peers_.find(sender);
  if (found == peers_.end() && gate_.IsRemoved(sender)) return Status::Ok();  // it is only told so
  const bool listed = found != peers_.end() && !found->second.guest;
  for (const auto& [id, peer] : peers_) {
    if ((listed ? id == sender : !peer.guest) && MatchesHostOrCommonName(shown, peer.address.host)) return Status::Ok();
  }
  return Status::InvalidArgument(
      "its certificate " + QuotedSubject(shown) + " does not name " +
      (listed ? found->second.address.host + ", its host" : "any host") +
      " in the member list. If the list has changed while this member was away, start this one once with "
      "ssl.quorum.hostnameVerification=false");
}

void TcpTransport::Impl::OnHello(Session& session, const PeerFrame& frame) {
  if (options_.only_join) {
    session.stage = Stage::kRejected;
    return session.connection->FinishSending();
  }
  const auto hello = DecodePeerHello(frame.payload.view());
  if (!hello) return Reject(session, PeerRejection::kMalformed, {});
  if (options_.superseded.contains(hello->cluster)) return Reject(session, PeerRejection::kSuperseded, *hello);
  if (const Status named = CheckCertificate(session, hello->sender); !named.ok()) {
    return Reject(session, PeerRejection::kTls, *hello, named.message());
  }
  AnswerHello(session, *hello);
}

void TcpTransport::Impl::AnswerHello(Session& session, const PeerHello& hello) {
  if (const auto reason = CheckHello(nullptr, hello)) return Reject(session, *reason, hello);
  if (!peers_.contains(hello.sender) && !HasRoomForGuest()) return Reject(session, PeerRejection::kTooMany, hello);
  Peer& peer = PeerOf(session, hello.sender);
  if (!YieldsTo(peer, hello)) return Reject(session, PeerRejection::kDuplicate, hello);
  if (!peer.guest && session.probe == nullptr && gate_.NeedsProbe(hello)) {
    Probe(session, peer, hello);
    return;
  }

  if (peer.candidate != nullptr) Drop(*peer.candidate);
  StopDialling(peer);
  session.peer = &peer;
  session.stage = Stage::kAwaitConfirm;
  session.attempt = hello.attempt;
  session.hello = hello;
  PeerHello mine = gate_.Hello(peer.id);
  session.version = CommonPeerVersion(mine, hello);
  mine.attempt = hello.attempt;
  peer.candidate = &session;
  session.connection->Send(PeerFrameKind::kWelcome, Bytes(EncodePeerHello(mine)));
}

void TcpTransport::Impl::OnJoin(Session& session, const PeerFrame& frame) {
  session.stage = Stage::kRejected;  // as far as links are concerned
  const bool authenticated = session.connection->certificate() != nullptr && CheckCertificate(session, {}).ok();
  const bool is_probe = !options_.only_join && frame.payload.view() == EncodePeerProbe(options_.cluster, options_.self);
  std::string answer =
      is_probe ? EncodePeerHello(gate_.Hello({})) : options_.on_join(frame.payload.view(), authenticated);
  session.connection->Send(PeerFrameKind::kJoinAnswer, Bytes(std::move(answer)));
  session.connection->FinishSending();
}

// Whether what this node has under way with the peer makes room for the peer's hello.
bool TcpTransport::Impl::YieldsTo(Peer& peer, const PeerHello& hello) {
  if (peer.candidate == nullptr) return true;
  if (peer.candidate->dialled) return options_.self > peer.id;
  return std::pair(hello.incarnation, hello.attempt) >
         std::pair(peer.candidate->hello.incarnation, peer.candidate->attempt);
}

void TcpTransport::Impl::OnWelcome(Session& session, const PeerFrame& frame) {
  Peer& peer = *session.peer;
  const auto hello = DecodePeerHello(frame.payload.view());
  const bool is_answer = hello && hello->attempt == session.attempt;
  const std::optional<PeerRejection> reason = is_answer ? CheckHello(&peer, *hello) : PeerRejection::kMalformed;
  if (reason) {
    peer.candidate = nullptr;
    Reject(session, *reason, hello.value_or(PeerHello{}));
    return Redial(peer);
  }
  session.hello = *hello;
  session.version = CommonPeerVersion(gate_.Hello(peer.id), *hello);
  session.connection->Send(PeerFrameKind::kConfirm, Bytes());
  Promote(session);
}

void TcpTransport::Impl::Reject(Session& session, PeerRejection reason, const PeerHello& theirs,
                                const std::string& detail) {
  Complain(reason, session, theirs, detail);
  session.stage = Stage::kRejected;
  session.peer = nullptr;
  session.connection->Send(PeerFrameKind::kReject, Bytes(EncodePeerReject(reason)));
  session.connection->FinishSending();
}

void TcpTransport::Impl::Complain(PeerRejection reason, const Session& session, const PeerHello& theirs,
                                  const std::string& detail) {
  ++counters_.rejected[static_cast<std::size_t>(reason)];
  if (reason == PeerRejection::kDuplicate) return;  // an ordinary day
  const std::string key = std::string(PeerRejectionName(reason)) + "/" + std::to_string(theirs.sender.value);
  if (!complaints_.Allow(key)) return;
  LogWarn("peer connection " + std::string(session.dialled ? "to " : "from ") +
          std::string(session.connection->remote()) + " closed: " +
          ExplainPeerRejection(reason, gate_.Hello({}), theirs) + (reason == PeerRejection::kTls ? ": " + detail : ""));
}

void TcpTransport::Impl::OnRejected(const Session& session, PeerRejection reason) {
  if (reason == PeerRejection::kDuplicate) return;
  ++counters_.rejected_by_peers;
  // A caller that has not said who it is stops nobody. Only a member that this node has dialled can supersede it.
  const bool is_credible = session.peer != nullptr && (session.dialled || reason != PeerRejection::kSuperseded);
  if (is_credible && options_.on_refused) options_.on_refused(reason);
  const std::string name(PeerRejectionName(reason));
  if (!complaints_.Allow("rejected/" + name + "/" + std::string(session.connection->remote()))) return;
  LogWarn("peer " + std::string(session.connection->remote()) + " refuses this node (" + name + "): " +
          (reason == PeerRejection::kNeedsTls
               ? "it wants TLS: give this node --peer-cert-file, --peer-key-file and --peer-trusted-ca-file"
               : "its log says what to correct"));
}

void TcpTransport::Impl::Promote(Session& session) {
  Peer& peer = *session.peer;
  if (const Status bound = gate_.OnLinked(session.hello); !bound.ok()) {
    LogError("cannot note the data directory of peer " + peer.address.ToString() + ": " + bound.message());
    Drop(session);
    return Redial(peer);
  }
  StopDialling(peer);
  peer.candidate = nullptr;
  executor_.Cancel(session.deadline);
  session.stage = Stage::kUp;
  session.connection->SwitchTo(session.version, options_.frame_bytes_max);
  session.up_since_ns = clock_.MonotonicNs();
  const LinkId old = peer.link == nullptr ? LinkId() : peer.link->link;
  if (peer.link != nullptr) Drop(*peer.link);
  peer.feature_level = session.hello.feature_level;
  session.told = options_.found.value_or(0);
  if (session.hello.found && options_.found) {
    Writer w;
    PutKnownPeers(memory_.all(), &w);
    session.connection->Send(PeerFrameKind::kLives, std::move(w).TakeBytes());
  }
  peer.failures = std::min(peer.failures, 1u);
  session.link = LinkId(++last_link_);
  ++counters_.links_up;
  ++counters_.links_open;
  const LinkId link = session.link;
  if (old) {
    ++counters_.links_lost;
    listener_->OnLinkDown(peer.id, old);
  }
  peer.link = &session;
  {
    const std::lock_guard lock(linked_mutex_);
    linked_.insert(session.connection.get());
  }
  if (std::exchange(peer.tell_when_up, false))
    LogInfo("peer " + peer.address.ToString() + ": " + options_.link_up_message);
  listener_->OnLinkUp(peer.id, link, session.hello.incarnation);
}

// ---- Who was set back

std::optional<PeerRejection> TcpTransport::Impl::CheckHello(const Peer* dialled, const PeerHello& theirs) {
  const std::optional<PeerRejection> reason =
      gate_.Check(theirs, dialled == nullptr ? ReplicaId() : dialled->id, peers_.contains(theirs.sender));
  if (reason != PeerRejection::kSetBack) return reason;

  if (const auto peer = peers_.find(theirs.sender); peer != peers_.end() && peer->second.link != nullptr) {
    peer->second.link->told = 0;  // The link may be to a machine that was reverted. A message makes such a link fail.
    TellPosition(*peer->second.link);
  }
  return PeerRejection::kSetBack;
}

void TcpTransport::Impl::Probe(Session& session, const Peer& peer, const PeerHello& hello) {
  const auto done = [this, &session, hello](const PeerCall::Outcome& outcome) {
    if (const std::optional<PeerRejection> reason = gate_.CheckProbe(hello, DecodePeerHello(outcome.answer))) {
      Reject(session, *reason, hello);
    } else {
      AnswerHello(session, hello);
    }
  };
  session.stage = Stage::kProbing;
  session.probe = std::make_unique<PeerCall>(executor_, peer.address, options_.tls.get(),
                                             EncodePeerProbe(options_.cluster, peer.id), kProbeTimeoutNs, done);
}

void TcpTransport::Impl::Condemn(ReplicaId id) {
  memory_.MarkRolledBack(id);
  CloseLink(id, "it was set back");
}

void TcpTransport::Impl::CloseLink(ReplicaId id, std::string reason) {
  executor_.Post(Guarded([this, id, reason = std::move(reason)] {
    const auto found = peers_.find(id);
    if (found != peers_.end() && found->second.link != nullptr) Lose(*found->second.link, reason);
  }));
}

void TcpTransport::Impl::TellPosition(Session& session) {
  if (!session.hello.found || !options_.position) return;
  const std::uint64_t position = options_.position();
  if (position == session.told) return;
  session.told = position;
  Writer w;
  w.PutVarint(position);
  session.connection->Send(PeerFrameKind::kPosition, std::move(w).TakeBytes());
}

// Whoever is sent nothing is to know it too: it may be the one that is left.
void TcpTransport::Impl::TellPositions() {
  for (auto& [id, peer] : peers_) {
    if (peer.link != nullptr && !peer.link->closing) TellPosition(*peer.link);
  }
  executor_.After(options_.position_interval_ns, Guarded([this] { TellPositions(); }));
}

void TcpTransport::Impl::Lose(Session& session, const std::string& why) {
  Peer& peer = *session.peer;
  const LinkId link = session.link;
  if (clock_.MonotonicNs() - session.up_since_ns >= options_.link_lasted_ns) peer.failures = 0;
  Drop(session);
  ++counters_.links_lost;
  ++peer.failures_total;
  peer.trouble = why;
  if (complaints_.Allow("lost/" + std::to_string(peer.id.value))) {
    LogWarn("peer " + peer.address.ToString() + ": link lost: " + why);
    peer.tell_when_up = true;
  }
  Redial(peer);
  listener_->OnLinkDown(peer.id, link);
}

// ---- Dialling

void TcpTransport::Impl::Redial(Peer& peer) {
  if (peer.guest) return;
  if (peer.link != nullptr || peer.candidate != nullptr || peer.dial != nullptr || peer.retry != 0) return;
  peer.retry = executor_.After(BackOffNs(peer), Guarded([this, id = peer.id] {
                                 const auto found = peers_.find(id);
                                 if (found == peers_.end()) return;
                                 found->second.retry = 0;
                                 Dial(found->second);
                               }));
}

std::uint64_t TcpTransport::Impl::BackOffNs(const Peer& peer) {
  if (peer.failures == 0) return 0;
  const std::uint64_t doubled = options_.reconnect_min_ns << std::min(peer.failures, 16u);
  const std::uint64_t span = std::min(doubled, options_.reconnect_max_ns);
  return options_.reconnect_min_ns +
         random_.Below(span > options_.reconnect_min_ns ? span - options_.reconnect_min_ns : 1);
}

void TcpTransport::Impl::Dial(Peer& peer) {
  ++peer.failures;  // until a link has lasted
  ++counters_.dials;
  peer.dialled = peer.dialled == peer.address ? peer.other_address.value_or(peer.address) : peer.address;
  peer.dial = TcpDial::Start(
      executor_.context(), executor_, peer.dialled, options_.connect_timeout_ns,
      Guarded([this, id = peer.id](TcpDial::Outcome outcome, tcp::socket socket, const std::string& error) {
        const auto found = peers_.find(id);
        if (found != peers_.end()) OnDialled(found->second, outcome, std::move(socket), error);
      }));
}

void TcpTransport::Impl::OnDialled(Peer& peer, TcpDial::Outcome outcome, tcp::socket socket, const std::string& error) {
  peer.dial.reset();
  if (outcome == TcpDial::Outcome::kConnected) {
    Session& session = AddSession(std::move(socket), Stage::kAwaitWelcome, &peer);
    session.peer = &peer;
    session.dialled = true;
    session.attempt = ++last_attempt_;
    peer.candidate = &session;
    PeerHello hello = gate_.Hello(peer.id);
    hello.attempt = session.attempt;
    session.connection->Send(PeerFrameKind::kHello, Bytes(EncodePeerHello(hello)));
    return;
  }
  if (peer.dialled != peer.address) return Redial(peer);  // a guess that failed says nothing of the peer
  ++peer.failures_total;
  peer.trouble = error;
  if (complaints_.Allow("dial/" + std::to_string(peer.id.value))) {
    LogWarn("peer " + peer.address.ToString() + ": cannot connect: " + error + "; trying again");
    peer.tell_when_up = true;
  }
  Redial(peer);
  if (outcome == TcpDial::Outcome::kRefused) {
    ++counters_.dials_refused;
    listener_->OnLinkRefused(peer.id);
  }
}

void TcpTransport::Impl::StopDialling(Peer& peer) {
  if (peer.dial != nullptr) std::exchange(peer.dial, nullptr)->Cancel();
  executor_.Cancel(std::exchange(peer.retry, 0));
}

// ---- The public face

Result<std::unique_ptr<TcpTransport>> TcpTransport::Open(AsioExecutor& executor, Random& random,
                                                         TcpTransportOptions options) {
  CHECK(options.cluster && options.self && options.incarnation) << "who this node is";
  CHECK(options.frame_bytes_max <= kPeerFramePayloadMax) << options.frame_bytes_max;
  auto impl = std::make_shared<Impl>(executor, random, std::move(options));
  RETURN_IF_ERROR(impl->BindConfigured());
  return std::unique_ptr<TcpTransport>(new TcpTransport(std::move(impl)));
}

TcpTransport::TcpTransport(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}
TcpTransport::~TcpTransport() {
  impl_->Stop();
}

Status TcpTransport::SetPeers(const std::map<ReplicaId, std::string>& peers) {
  return impl_->SetPeers(peers);
}
PeerGate& TcpTransport::gate() {
  return impl_->gate();
}
void TcpTransport::Condemn(ReplicaId peer) {
  impl_->Condemn(peer);
}
void TcpTransport::CloseLink(ReplicaId peer, std::string reason) {
  impl_->CloseLink(peer, std::move(reason));
}
void TcpTransport::SetKnownProblem(ReplicaId peer, std::string problem) {
  impl_->SetKnownProblem(peer, std::move(problem));
}
void TcpTransport::SetOtherAddress(ReplicaId peer, const HostPort& address) {
  impl_->SetOtherAddress(peer, address);
}
Status TcpTransport::Listen(const std::string& address) {
  return impl_->Listen(address);
}
bool TcpTransport::listening() const {
  return impl_->listening();
}
std::map<ReplicaId, TcpPeerState> TcpTransport::peers() const {
  return impl_->peers();
}
void TcpTransport::Start(TransportListener* listener) {
  impl_->Start(listener);
}
void TcpTransport::Send(ReplicaId peer, Bytes frame) {
  impl_->Send(peer, {}, std::move(frame));
}

void TcpTransport::SendJoined(ReplicaId peer, std::string_view head, const Bytes& body) {
  impl_->Send(peer, head, body);
}

std::uint64_t TcpTransport::QueuedBytes(ReplicaId peer) const {
  return impl_->QueuedBytes(peer);
}
void TcpTransport::BroadcastOutOfBand(std::string_view frame) {
  impl_->BroadcastOutOfBand(frame);
}
std::uint16_t TcpTransport::port() const {
  return impl_->port();
}
TcpTransportCounters TcpTransport::counters() const {
  return impl_->counters();
}

}  // namespace quorate::env
