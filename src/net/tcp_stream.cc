#include "net/tcp_stream.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <boost/asio/ip/tcp.hpp>
#include <cerrno>
#include <utility>

#include "env/posix/host_port.h"

namespace quorate::net {
namespace {

constexpr int kKeepaliveIdleSeconds = 60;
constexpr int kKeepaliveIntervalSeconds = 15;
constexpr int kKeepaliveProbes = 4;

void SetOption(int fd, int level, int name, int value) {
  // A socket without the option still works; its only loss is what the option is for.
  (void)::setsockopt(fd, level, name, &value, sizeof value);
}

}  // namespace

TcpStream::TcpStream(Reactor& reactor, boost::asio::generic::stream_protocol::socket socket)
    : readiness_(reactor.readiness()) {
  boost::system::error_code ignored;
  socket.non_blocking(true, ignored);
  fd_ = socket.release(ignored);
  SetOption(fd_, IPPROTO_TCP, TCP_NODELAY, 1);
  SetOption(fd_, SOL_SOCKET, SO_KEEPALIVE, 1);
  SetOption(fd_, IPPROTO_TCP, TCP_KEEPIDLE, kKeepaliveIdleSeconds);
  SetOption(fd_, IPPROTO_TCP, TCP_KEEPINTVL, kKeepaliveIntervalSeconds);
  SetOption(fd_, IPPROTO_TCP, TCP_KEEPCNT, kKeepaliveProbes);
  token_ = readiness_->Add(fd_, this);
}

IoResult TcpStream::Failure(bool* ready) {
  if (errno != EAGAIN && errno != EWOULDBLOCK) return {IoResult::State::kClosed, 0};
  *ready = false;
  return {IoResult::State::kWouldBlock, 0};
}

void TcpStream::TakeAhead(std::string_view bytes, bool all) {
  ahead_ = bytes;
  if (all && !ready_.hung_up) ready_.to_read = false;
}

void TcpStream::ForgetAhead() {
  if (ahead_.empty() || kept_ != nullptr) return;
  kept_ = std::make_unique<std::string>(ahead_);
  ahead_ = *kept_;
}

std::size_t TcpStream::PopAhead(std::span<char> into) {
  const std::size_t bytes = std::min(into.size(), ahead_.size());
  std::copy_n(ahead_.data(), bytes, into.data());
  ahead_.remove_prefix(bytes);
  if (ahead_.empty()) kept_ = nullptr;
  return bytes;
}

IoResult TcpStream::Read(std::span<char> into) {
  const std::size_t ahead = ahead_.empty() ? 0 : PopAhead(into);
  if (ahead == 0) return Receive(into);
  // An end or a fault behind these bytes is met again by the next read.
  const bool more = ready_.to_read && ahead < into.size();
  return {IoResult::State::kOk, ahead + (more ? Receive(into.subspan(ahead)).bytes : 0)};
}

IoResult TcpStream::Receive(std::span<char> into) {
  ssize_t n = 0;
  do n = ::recv(fd_, into.data(), into.size(), 0);
  while (n < 0 && errno == EINTR);
  if (n < 0) return Failure(&ready_.to_read);
  if (n == 0 && !into.empty()) return {IoResult::State::kClosed, 0};
  const auto bytes = static_cast<std::size_t>(n);
  // A short read of a stream has emptied it: what comes now makes a new edge (epoll(7)).
  if (bytes < into.size() && !ready_.hung_up) ready_.to_read = false;
  return {IoResult::State::kOk, bytes};
}

IoResult TcpStream::Write(std::string_view from) {
  std::size_t written = 0;
  while (written < from.size()) {
    const ssize_t n = ::send(fd_, from.data() + written, from.size() - written, MSG_NOSIGNAL);
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) {
      IoResult failure = Failure(&ready_.to_write);
      failure.bytes = written;
      return failure;
    }
    written += static_cast<std::size_t>(n);
  }
  return {IoResult::State::kOk, written};
}

void TcpStream::WaitReadable(std::shared_ptr<StreamEvents> events) {
  reader_ = std::move(events);
  if (has_to_read()) readiness_->Again(token_);
}

void TcpStream::WaitWritable(std::shared_ptr<StreamEvents> events) {
  writer_ = std::move(events);
  if (ready_.to_write) readiness_->Again(token_);
}

void TcpStream::BecomeReady(bool readable, bool writable, bool hung_up) {
  ready_.to_read = ready_.to_read || readable;
  ready_.to_write = ready_.to_write || writable;
  ready_.hung_up = ready_.hung_up || hung_up;
}

void TcpStream::TellReader() {
  if (!has_to_read() || reader_ == nullptr) return;
  const std::shared_ptr<StreamEvents> reader = std::move(reader_);
  reader->OnReadable();
}

void TcpStream::TellWriter() {
  if (!ready_.to_write || writer_ == nullptr) return;
  const std::shared_ptr<StreamEvents> writer = std::move(writer_);
  writer->OnWritable();
}

void TcpStream::Close() {
  if (fd_ < 0) return;
  if (readiness_ != nullptr) readiness_->Remove(token_, fd_);
  ahead_ = {};
  ::close(std::exchange(fd_, -1));
  const auto reader = std::move(reader_);  // the last owner of this may be among them
  const auto writer = std::move(writer_);
}

bool TcpStream::Detach() {
  if (fd_ < 0 || !ahead_.empty()) return false;
  std::exchange(readiness_, nullptr)->Remove(token_, fd_);
  const auto reader = std::move(reader_);
  const auto writer = std::move(writer_);
  return true;
}

void TcpStream::Attach(Reactor& reactor) {
  readiness_ = reactor.readiness();
  token_ = readiness_->Add(fd_, this);
}

bool TcpStream::EndWrites() {
  return fd_ >= 0 && ::shutdown(fd_, SHUT_WR) == 0;
}

bool TcpStream::HasUndeliveredBytes() const {
  int bytes = 0;
  return ::ioctl(fd_, TIOCOUTQ, &bytes) == 0 && bytes > 0;
}

std::string TcpStream::peer() const {
  if (!peer_.empty()) return peer_;
  boost::asio::ip::tcp::endpoint endpoint;
  socklen_t size = static_cast<socklen_t>(endpoint.capacity());
  if (::getpeername(fd_, endpoint.data(), &size) != 0) return "(closed)";
  if (endpoint.data()->sa_family == AF_UNIX) return "a socket file";
  endpoint.resize(size);
  peer_ = env::FormatRemoteAddress(endpoint.address().to_string(), endpoint.port());
  return peer_;
}

}  // namespace quorate::net
