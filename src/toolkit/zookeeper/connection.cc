#include "toolkit/zookeeper/connection.h"

#include <netdb.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "frontend/zookeeper/jute.h"

namespace quorate::cli::zookeeper {
namespace {

using TlsState = env::TlsSession::State;
using frontend::zookeeper::kLengthBytes;

constexpr std::size_t kReplyBytesMax = 1 << 30;  // ASCII letters, such as "HTTP", decode to a larger length.

env::TlsWire::Outcome OutcomeOf(ssize_t bytes) {
  using State = env::TlsWire::State;
  if (bytes > 0) return {State::kOk, static_cast<std::size_t>(bytes)};
  return {bytes < 0 && errno == EAGAIN ? State::kWouldBlock : State::kClosed, 0};
}

// Converts the result of plaintext I/O to the TLS form, so that callers handle both alike.
env::TlsSession::Outcome AsTlsOutcome(env::TlsWire::Outcome outcome, TlsState next) {
  return {outcome.state == env::TlsWire::State::kClosed ? TlsState::kEnded : next, outcome.bytes};
}

}  // namespace

Result<std::unique_ptr<Connection>> Connection::Dial(const client::Endpoint& server, Milliseconds timeout) {
  std::unique_ptr<Connection> connection(new Connection(server.ToString(), timeout));
  RETURN_IF_ERROR(connection->Connect(server));
  if (server.tls == nullptr) return connection;
  connection->tls_ = server.tls->Dial(*connection, server.host);
  while (!connection->tls_->established()) RETURN_IF_ERROR(connection->Await(connection->tls_->Handshake().state));
  return connection;
}

Connection::~Connection() {
  if (descriptor_ >= 0) ::close(descriptor_);
}

Status Connection::Connect(const client::Endpoint& server) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const int resolve_error = ::getaddrinfo(server.host.c_str(), std::to_string(server.port).c_str(), &hints, &found);
  if (resolve_error != 0) return Failure(::gai_strerror(resolve_error));
  int error = EHOSTUNREACH;
  for (const addrinfo* at = found; at != nullptr && error != 0; at = at->ai_next) {
    if (descriptor_ >= 0) ::close(descriptor_);
    descriptor_ = ::socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    error = ::connect(descriptor_, at->ai_addr, at->ai_addrlen) == 0 ? 0 : errno;
    if (error != EINPROGRESS) continue;
    error = ETIMEDOUT;
    socklen_t size = sizeof error;
    if (Poll(POLLOUT, timeout_)) ::getsockopt(descriptor_, SOL_SOCKET, SO_ERROR, &error, &size);
  }
  ::freeaddrinfo(found);
  if (error != 0) return Failure(std::strerror(error));
  const int on = 1;
  ::setsockopt(descriptor_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  return Status::Ok();
}

Status Connection::Send(std::string_view bytes) {
  for (TlsState next = TlsState::kOk; !bytes.empty();) {
    RETURN_IF_ERROR(Await(next));
    const auto sent = tls_ ? tls_->Write(bytes) : AsTlsOutcome(Write(bytes), TlsState::kWantWrite);
    bytes.remove_prefix(sent.bytes);
    next = sent.state;
  }
  return Status::Ok();
}

Result<std::string> Connection::Receive() {
  RETURN_IF_ERROR(Fill(kLengthBytes));
  frontend::zookeeper::JuteReader head(std::string_view(input_).substr(consumed_));
  const std::size_t length = static_cast<std::uint32_t>(head.Int());
  if (length > kReplyBytesMax) return Failure("the server does not speak ZooKeeper's protocol");
  RETURN_IF_ERROR(Fill(kLengthBytes + length));
  consumed_ += kLengthBytes + length;
  return input_.substr(consumed_ - length, length);
}

std::string Connection::ReceiveText() {
  constexpr std::size_t kTextBytesMax = 1 << 20;
  static_cast<void>(Fill(kTextBytesMax));  // The server ends its answer by closing the connection.
  return input_.substr(std::exchange(consumed_, input_.size()));
}

bool Connection::Readable(Milliseconds wait) {
  if (consumed_ == input_.size() && (read_state_ == TlsState::kOk || Poll(POLLIN, wait))) ReadAvailable();
  return consumed_ < input_.size() || read_state_ == TlsState::kEnded || read_state_ == TlsState::kFailed;
}

Status Connection::Fill(std::size_t bytes) {
  while (input_.size() - consumed_ < bytes) {
    RETURN_IF_ERROR(Await(read_state_));
    ReadAvailable();
  }
  return Status::Ok();
}

void Connection::ReadAvailable() {
  char buffer[65536];
  const auto received = tls_ ? tls_->Read(buffer) : AsTlsOutcome(Read(buffer), TlsState::kWantRead);
  input_.erase(0, std::exchange(consumed_, 0)).append(buffer, received.bytes);
  read_state_ = received.state;
}

bool Connection::Poll(int events, Milliseconds wait) const {
  pollfd entry{descriptor_, static_cast<short>(events), 0};
  for (;;) {
    const int ready = ::poll(&entry, 1, static_cast<int>(wait.count()));
    if (ready >= 0 || errno != EINTR) return ready > 0;
  }
}

Status Connection::Await(TlsState wanted) const {
  if (wanted == TlsState::kEnded) return Failure("the server closed the connection");
  if (wanted == TlsState::kFailed) return Failure(tls_->failure());
  const bool ready = wanted == TlsState::kOk || Poll(wanted == TlsState::kWantRead ? POLLIN : POLLOUT, timeout_);
  return ready ? Status::Ok() : Failure("no answer in time");
}

env::TlsWire::Outcome Connection::Read(std::span<char> into) {
  return OutcomeOf(::recv(descriptor_, into.data(), into.size(), 0));
}

env::TlsWire::Outcome Connection::Write(std::string_view from) {
  return OutcomeOf(::send(descriptor_, from.data(), from.size(), MSG_NOSIGNAL));
}

}  // namespace quorate::cli::zookeeper
