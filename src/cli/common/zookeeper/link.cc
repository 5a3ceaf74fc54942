#include "cli/common/zookeeper/link.h"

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

using Progress = env::TlsSession::State;
using frontend::zookeeper::kLengthBytes;

constexpr std::size_t kReplyBytesMax = 1 << 30;  // text, as of an HTTP server, reads as more

env::TlsWire::Outcome OutcomeOf(ssize_t bytes) {
  using State = env::TlsWire::State;
  if (bytes > 0) return {State::kOk, static_cast<std::size_t>(bytes)};
  return {bytes < 0 && errno == EAGAIN ? State::kWouldBlock : State::kClosed, 0};
}

// As TLS would say it.
env::TlsSession::Outcome InTheClear(env::TlsWire::Outcome done, Progress next) {
  return {done.state == env::TlsWire::State::kClosed ? Progress::kEnded : next, done.bytes};
}

}  // namespace

Result<std::unique_ptr<Link>> Link::Dial(const client::Endpoint& server, Milliseconds timeout) {
  std::unique_ptr<Link> link(new Link(server.ToString(), timeout));
  RETURN_IF_ERROR(link->Connect(server));
  if (server.tls == nullptr) return link;
  link->tls_ = server.tls->Dial(*link, server.host);
  while (!link->tls_->established()) RETURN_IF_ERROR(link->Await(link->tls_->Handshake().state));
  return link;
}

Link::~Link() {
  if (descriptor_ >= 0) ::close(descriptor_);
}

Status Link::Connect(const client::Endpoint& server) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const int unknown = ::getaddrinfo(server.host.c_str(), std::to_string(server.port).c_str(), &hints, &found);
  if (unknown != 0) return Failure(::gai_strerror(unknown));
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

Status Link::Send(std::string_view bytes) {
  for (Progress next = Progress::kOk; !bytes.empty();) {
    RETURN_IF_ERROR(Await(next));
    const auto sent = tls_ ? tls_->Write(bytes) : InTheClear(Write(bytes), Progress::kWantWrite);
    bytes.remove_prefix(sent.bytes);
    next = sent.state;
  }
  return Status::Ok();
}

Result<std::string> Link::Receive() {
  RETURN_IF_ERROR(Fill(kLengthBytes));
  frontend::zookeeper::JuteReader head(std::string_view(input_).substr(consumed_));
  const std::size_t length = static_cast<std::uint32_t>(head.Int());
  if (length > kReplyBytesMax) return Failure("it does not speak ZooKeeper's protocol");
  RETURN_IF_ERROR(Fill(kLengthBytes + length));
  consumed_ += kLengthBytes + length;
  return input_.substr(consumed_ - length, length);
}

bool Link::Readable(Milliseconds wait) {
  if (consumed_ == input_.size() && (reading_ == Progress::kOk || Poll(POLLIN, wait))) ReadAvailable();
  return consumed_ < input_.size() || reading_ == Progress::kEnded || reading_ == Progress::kFailed;
}

Status Link::Fill(std::size_t bytes) {
  while (input_.size() - consumed_ < bytes) {
    RETURN_IF_ERROR(Await(reading_));
    ReadAvailable();
  }
  return Status::Ok();
}

void Link::ReadAvailable() {
  char buffer[65536];
  const auto got = tls_ ? tls_->Read(buffer) : InTheClear(Read(buffer), Progress::kWantRead);
  input_.erase(0, std::exchange(consumed_, 0)).append(buffer, got.bytes);
  reading_ = got.state;
}

bool Link::Poll(int events, Milliseconds wait) const {
  pollfd one{descriptor_, static_cast<short>(events), 0};
  for (;;) {
    const int ready = ::poll(&one, 1, static_cast<int>(wait.count()));
    if (ready >= 0 || errno != EINTR) return ready > 0;
  }
}

Status Link::Await(Progress wanted) const {
  if (wanted == Progress::kEnded) return Failure("it closed the connection");
  if (wanted == Progress::kFailed) return Failure(tls_->failure());
  const bool ready = wanted == Progress::kOk || Poll(wanted == Progress::kWantRead ? POLLIN : POLLOUT, timeout_);
  return ready ? Status::Ok() : Failure("no answer in time");
}

env::TlsWire::Outcome Link::Read(std::span<char> into) {
  return OutcomeOf(::recv(descriptor_, into.data(), into.size(), 0));
}

env::TlsWire::Outcome Link::Write(std::string_view from) {
  return OutcomeOf(::send(descriptor_, from.data(), from.size(), MSG_NOSIGNAL));
}

}  // namespace quorate::cli::zookeeper
