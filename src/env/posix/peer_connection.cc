#include "env/posix/peer_connection.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include <algorithm>
#include <array>
#include <boost/asio/post.hpp>
#include <cerrno>
#include <system_error>
#include <utility>

#include "env/peer_handshake.h"
#include "env/posix/host_port.h"
#include "env/posix/socket_wire.h"

namespace quorate::env {
namespace {

namespace asio = boost::asio;

constexpr std::size_t kHandshakeReadBytes = 2 * kPeerHelloBytesMax;  // before a peer is known, it costs little
constexpr std::size_t kReadBytes = 64 << 10;
constexpr std::size_t kCopyBelow = 8 << 10;  // smaller payloads are cheaper to copy than to have a buffer of their own
constexpr std::size_t kCopyBelowWithTls = 64 << 10;  // With TLS, each buffer costs a record and a system call.
constexpr std::size_t kBatchBytes = 1 << 20;
constexpr std::size_t kLargeMax = 30;  // payloads per batch: with the pieces between them, the buffers of one writev
constexpr std::size_t kWriteBuffersMax = 64;
// A peer that vanished without a word is given up after about 10 s, idle or not.
constexpr int kKeepaliveIdleS = 4;
constexpr int kKeepaliveIntervalS = 2;
constexpr int kKeepaliveCount = 3;
constexpr unsigned kUserTimeoutMs = 10'000;

void SetSocketOptions(int fd) {
  const int on = 1;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
  setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &kKeepaliveIdleS, sizeof kKeepaliveIdleS);
  setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &kKeepaliveIntervalS, sizeof kKeepaliveIntervalS);
  setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &kKeepaliveCount, sizeof kKeepaliveCount);
  setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &kUserTimeoutMs, sizeof kUserTimeoutMs);
}

std::string RemoteOf(const asio::ip::tcp::socket& socket) {
  boost::system::error_code error;
  const auto endpoint = socket.remote_endpoint(error);
  return error ? "a peer that is gone" : FormatRemoteAddress(endpoint.address().to_string(), endpoint.port());
}

bool IsFailure(TlsSession::State state) {
  return state == TlsSession::State::kEnded || state == TlsSession::State::kFailed;
}

}  // namespace

struct PeerConnection::Tls {
  explicit Tls(int fd) : wire(fd) {}
  SocketWire wire;
  std::unique_ptr<TlsSession> session;
};

PeerConnection::PeerConnection(asio::ip::tcp::socket socket, PeerConnectionEvents* events, PeerTraffic* traffic)
    : socket_(std::move(socket)),
      events_(events),
      traffic_(traffic),
      remote_(RemoteOf(socket_)),
      parser_(kPeerHandshakeVersion, kPeerHelloBytesMax),
      read_buffer_(kHandshakeReadBytes) {
  SetSocketOptions(socket_.native_handle());
}

std::uint64_t PeerConnection::round_trip_ns() {
  tcp_info info{};
  socklen_t size = sizeof info;
  if (getsockopt(socket_.native_handle(), IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return 0;
  return std::uint64_t{info.tcpi_rtt} * 1000;
}

PeerConnection::~PeerConnection() = default;

void PeerConnection::AcceptTls(TlsContext& context) {
  tls_ = std::make_unique<Tls>(socket_.native_handle());
  tls_->session = context.Accept(tls_->wire);
  tls_is_optional_ = context.options().accepts_plaintext;
}

void PeerConnection::DialTls(TlsContext& context, const std::string& host) {
  if (context.options().dials_plaintext) return;
  tls_ = std::make_unique<Tls>(socket_.native_handle());
  tls_->session = context.Dial(tls_->wire, host);
}

const X509* PeerConnection::certificate() const {
  return tls_ == nullptr ? nullptr : tls_->session->certificate();
}

void PeerConnection::StartReading() {
  if (tls_ == nullptr) return Read();
  boost::system::error_code ignored;
  socket_.non_blocking(true, ignored);
  if (tls_is_optional_) {
    Wait(TlsSession::State::kWantRead, &PeerConnection::DetectTls);
    return;
  }
  asio::post(socket_.get_executor(), [self = shared_from_this()] { self->Shake(); });
}

void PeerConnection::DetectTls() {
  constexpr char kTlsHandshakeRecord = 0x16;
  char first = 0;
  if (::recv(socket_.native_handle(), &first, 1, MSG_PEEK | MSG_DONTWAIT) < 0 && errno == EAGAIN) {
    Wait(TlsSession::State::kWantRead, &PeerConnection::DetectTls);
  } else if (first == kTlsHandshakeRecord) {
    Shake();
  } else {
    tls_.reset();
    Read();
  }
}

// Goes on with `then` once the socket is what TLS wants of it.
template <class Then>
void PeerConnection::Wait(TlsSession::State wanted, Then then) {
  const auto what =
      wanted == TlsSession::State::kWantRead ? asio::ip::tcp::socket::wait_read : asio::ip::tcp::socket::wait_write;
  socket_.async_wait(what, [self = shared_from_this(), then](const boost::system::error_code& error) {
    if (self->events_ == nullptr) return;
    if (error) return self->Fail(error.message(), PeerClose::kLost);
    ((*self).*then)();
  });
}

void PeerConnection::Shake() {
  if (events_ == nullptr) return;
  TlsSession& session = *tls_->session;
  const TlsSession::State state = session.Handshake().state;
  if (state == TlsSession::State::kOk) {
    QueueFlush();
    return ReadTls();
  }
  if (!IsFailure(state)) return Wait(state, &PeerConnection::Shake);
  const std::string why = session.failure();
  if (!session.plain() || !session.first_bytes().starts_with("QRPF")) return Fail(why, PeerClose::kTls);
  SendRaw(PeerRejection::kNeedsTls);  // where it has been dialled nobody listens for this any more
  Fail(why, PeerClose::kNeedsTls);
}

void PeerConnection::ReadTls() {
  if (events_ == nullptr) return;
  std::unique_lock lock(mutex_);
  const TlsSession::Outcome got = tls_->session->Read(read_buffer_);
  if (IsFailure(got.state)) may_send_out_of_band_ = false;  // so the session's failure can be read without the lock
  lock.unlock();
  if (got.bytes > 0) return OnRead(got.bytes);
  if (!IsFailure(got.state)) return Wait(got.state, &PeerConnection::ReadTls);
  if (got.state == TlsSession::State::kEnded) return Fail("End of file", PeerClose::kLost);
  // In TLS 1.3 whoever dialled learns only now that its certificate is refused.
  Fail(tls_->session->failure(), PeerClose::kTls);
}

// A last word to who does not speak as this end does, without TLS and out of turn.
void PeerConnection::SendRaw(PeerRejection reason) {
  const std::string payload = EncodePeerReject(reason);
  const PeerFrameHeader header = EncodePeerFrameHeader(PeerFrameKind::kReject, kPeerHandshakeVersion, payload);
  const std::string frame = std::string(header.data(), header.size()) + payload;
  (void)::send(socket_.native_handle(), frame.data(), frame.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
}

// Of what has just been read.
bool PeerConnection::SpeaksTls() const {
  return tls_ == nullptr && version_ == 0 && read_buffer_[0] == 0x16 && read_buffer_[1] == 0x03;
}

void PeerConnection::SwitchTo(std::uint8_t version, std::size_t payload_max) {
  version_ = version;
  parser_.Expect(version, payload_max);
}

void PeerConnection::Send(PeerFrameKind kind, Bytes payload, std::string_view prefix) {
  if (events_ == nullptr || finish_) return;
  const std::uint8_t version = kind == PeerFrameKind::kMessage ? version_ : kPeerHandshakeVersion;
  queued_bytes_ += kPeerFrameHeaderBytes + prefix.size() + payload.size();
  Queued next{EncodePeerFrameHeader(kind, version, payload.view(), prefix), std::string(prefix), std::move(payload)};
  queue_.push_back(std::move(next));
  QueueFlush();
}

void PeerConnection::SendOutOfBand(std::string_view message) {
  const std::lock_guard lock(mutex_);
  if (!may_send_out_of_band_ || Drain() != TlsSession::State::kOk) return;
  const PeerFrameHeader header = EncodePeerFrameHeader(PeerFrameKind::kMessage, version_, message);
  out_of_band_.assign(header.data(), header.size()).append(message);
  unsent_.emplace_back(out_of_band_);
  Drain();  // The executor's next write sends any rest, and meets any error again.
}

void PeerConnection::Close() {
  events_ = nullptr;
  traffic_ = nullptr;
  queue_.clear();
  const std::lock_guard lock(mutex_);
  may_send_out_of_band_ = false;
  boost::system::error_code ignored;
  socket_.close(ignored);
}

void PeerConnection::FinishSending() {
  finish_ = true;
  QueueFlush();
}

void PeerConnection::Read() {
  if (tls_ != nullptr) {
    asio::post(socket_.get_executor(), [self = shared_from_this()] { self->ReadTls(); });
    return;
  }
  socket_.async_read_some(asio::buffer(read_buffer_),
                          [self = shared_from_this()](const boost::system::error_code& error, std::size_t size) {
                            if (self->events_ == nullptr) return;
                            if (error) return self->Fail(error.message(), PeerClose::kLost);
                            self->OnRead(size);
                          });
}

void PeerConnection::OnRead(std::size_t size) {
  traffic_->bytes_received += size;
  std::string_view input(read_buffer_.data(), size);
  if (size > 1 && SpeaksTls()) {
    SendRaw(PeerRejection::kNoTls);
    return Fail("it speaks TLS", PeerClose::kNoTls);
  }
  while (auto frame = parser_.Next(&input)) {
    ++traffic_->frames_received;
    events_->OnFrame(*this, std::move(*frame));
    if (events_ == nullptr) return;
  }
  if (parser_.error() != nullptr) return Fail(parser_.error(), PeerClose::kGarbage);
  if (version_ != 0 && read_buffer_.size() < kReadBytes) read_buffer_.resize(kReadBytes);
  Read();
}

void PeerConnection::QueueFlush() {
  if (writing_ || flush_posted_) return;
  flush_posted_ = true;
  asio::post(socket_.get_executor(), [self = shared_from_this()] {
    self->flush_posted_ = false;
    self->Write();
  });
}

void PeerConnection::Write() {
  if (events_ == nullptr || writing_ || (tls_ != nullptr && !tls_->session->established())) return;
  if (!queue_.empty()) {
    writing_ = true;
    TakeBatch();
    return WriteBatch();
  }
  if (!finish_) return;
  const std::lock_guard lock(mutex_);
  may_send_out_of_band_ = false;
  if (tls_ != nullptr) tls_->session->SendEnd();
  boost::system::error_code ignored;
  socket_.shutdown(asio::socket_base::shutdown_send, ignored);
}

// Moves frames from the queue into one gathered write. The staging string is complete before any buffer points into it.
void PeerConnection::TakeBatch() {
  staging_.clear();
  batch_bytes_ = 0;
  std::vector<std::size_t> cuts;  // where in the staging string the large payloads come in
  while (!queue_.empty() && batch_bytes_ < kBatchBytes && large_.size() < kLargeMax) {
    Queued& next = queue_.front();
    batch_bytes_ += next.header.size() + next.prefix.size() + next.payload.size();
    staging_.append(next.header.data(), next.header.size()).append(next.prefix);
    if (next.payload.size() < (tls_ == nullptr ? kCopyBelow : kCopyBelowWithTls)) {
      staging_.append(next.payload.view());
    } else {
      cuts.push_back(staging_.size());
      large_.push_back(std::move(next.payload));
    }
    queue_.pop_front();
    ++traffic_->frames_sent;
  }
  const std::lock_guard lock(mutex_);
  std::size_t from = 0;
  for (std::size_t i = 0; i < large_.size(); ++i) {
    unsent_.emplace_back(staging_.data() + from, cuts[i] - from);
    unsent_.push_back(large_[i].view());
    from = cuts[i];
  }
  if (from < staging_.size()) unsent_.emplace_back(staging_.data() + from, staging_.size() - from);
  if (version_ != 0 && queue_.empty()) may_send_out_of_band_ = true;
}

void PeerConnection::WriteBatch() {
  std::unique_lock lock(mutex_);
  const TlsSession::State state = Drain();
  const std::string error = write_error_;
  lock.unlock();
  if (IsFailure(state)) return Fail(error, PeerClose::kLost);
  if (state != TlsSession::State::kOk) return Wait(state, &PeerConnection::WriteBatch);
  writing_ = false;
  large_.clear();
  queued_bytes_ -= batch_bytes_;
  traffic_->bytes_sent += batch_bytes_;
  ++traffic_->writes;
  if (!queue_.empty() || finish_) QueueFlush();
}

// Writes `unsent_` as far as the socket takes it. Returns kOk if nothing is left. REQUIRES the lock.
TlsSession::State PeerConnection::Drain() {
  while (!unsent_.empty()) {
    auto [state, bytes] = WriteSome();
    while (!unsent_.empty() && bytes >= unsent_.front().size()) {
      bytes -= unsent_.front().size();
      unsent_.pop_front();
    }
    if (bytes > 0) unsent_.front().remove_prefix(bytes);
    if (state != TlsSession::State::kOk) return state;
  }
  return TlsSession::State::kOk;
}

TlsSession::Outcome PeerConnection::WriteSome() {
  if (tls_ != nullptr) {
    const TlsSession::Outcome put = tls_->session->Write(unsent_.front());
    if (put.state == TlsSession::State::kEnded) write_error_ = "End of file";
    if (put.state == TlsSession::State::kFailed) write_error_ = tls_->session->failure();
    return put;
  }
  std::array<iovec, kWriteBuffersMax> buffers;
  msghdr message{};
  message.msg_iov = buffers.data();
  message.msg_iovlen = std::min(unsent_.size(), buffers.size());
  for (std::size_t i = 0; i < message.msg_iovlen; ++i) {
    buffers[i] = {const_cast<char*>(unsent_[i].data()), unsent_[i].size()};
  }
  const ssize_t sent = ::sendmsg(socket_.native_handle(), &message, MSG_NOSIGNAL | MSG_DONTWAIT);
  if (sent >= 0) return {TlsSession::State::kOk, static_cast<std::size_t>(sent)};
  if (errno == EAGAIN || errno == EINTR) return {TlsSession::State::kWantWrite};
  write_error_ = std::generic_category().message(errno);
  return {TlsSession::State::kFailed};
}

void PeerConnection::Fail(const std::string& why, PeerClose how) {
  PeerConnectionEvents* const events = events_;
  const auto self = shared_from_this();
  Close();
  events->OnClosed(*this, why, how);
}

PeerCall::PeerCall(AsioExecutor& executor, HostPort address, TlsContext* tls, std::string request,
                   std::uint64_t timeout_ns, Done done)
    : address_(std::move(address)),
      tls_(tls),
      request_(std::move(request)),
      done_(std::move(done)),
      deadline_(executor) {
  deadline_.Set(timeout_ns, [this] { Finish({}); });
  dial_ = TcpDial::Start(executor.context(), executor, address_, timeout_ns,
                         [this](TcpDial::Outcome outcome, boost::asio::ip::tcp::socket socket, const std::string&) {
                           dial_.reset();
                           if (outcome == TcpDial::Outcome::kConnected) {
                             Send(std::move(socket));
                           } else {
                             Finish({});
                           }
                         });
}

PeerCall::~PeerCall() {
  Close();
}

void PeerCall::Send(boost::asio::ip::tcp::socket socket) {
  connection_ = std::make_shared<PeerConnection>(std::move(socket), this, &traffic_);
  if (tls_ != nullptr) connection_->DialTls(*tls_, address_.host);
  connection_->StartReading();
  connection_->Send(PeerFrameKind::kJoin, Bytes(std::move(request_)));
}

void PeerCall::OnFrame(PeerConnection& /*connection*/, PeerFrame frame) {
  Finish({.answered = true, .answer = frame.payload.ToString(), .failure = ""});
}

void PeerCall::OnClosed(PeerConnection& /*connection*/, const std::string& why, PeerClose how) {
  Finish({.answered = false, .answer = "", .failure = how == PeerClose::kLost ? "" : why});
}

void PeerCall::Finish(const Outcome& outcome) {
  Close();
  if (const Done done = std::exchange(done_, nullptr)) done(outcome);
}

void PeerCall::Close() {
  if (dial_ != nullptr) std::exchange(dial_, nullptr)->Cancel();
  if (connection_ != nullptr) connection_->Close();
}

}  // namespace quorate::env
