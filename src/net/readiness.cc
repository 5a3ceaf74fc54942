#include "net/readiness.h"

#include <sys/socket.h>

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <cerrno>
#include <cstring>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/log.h"

namespace quorate::net {

Readiness::Readiness(boost::asio::io_context& context, bool shared_calls) : epoll_(context), sockets_(shared_calls) {
  const int set = ::epoll_create1(EPOLL_CLOEXEC);
  CHECK(set >= 0) << "no epoll set: " << std::strerror(errno);
  epoll_.assign(set);
}

Readiness::Token Readiness::Add(int fd, Socket* socket) {
  if (free_.empty()) {
    free_.push_back(static_cast<std::uint32_t>(slots_.size()));
    slots_.emplace_back();
  }
  const std::uint32_t at = free_.back();
  free_.pop_back();
  slots_[at].socket = socket;
  const Token token = (static_cast<Token>(slots_[at].generation) << 32) | at;
  epoll_event event{};
  event.events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET;
  event.data.u64 = token;
  if (::epoll_ctl(epoll_.native_handle(), EPOLL_CTL_ADD, fd, &event) != 0) {
    LogWarn(std::string("a connection is closed, for it cannot be watched: ") + std::strerror(errno));
    ::shutdown(fd, SHUT_RDWR);
    socket->BecomeReady(true, true, true);
  }
  Watch();
  return token;
}

void Readiness::Remove(Token token, int fd) {
  if (Find(token) == nullptr) return;
  const auto at = static_cast<std::uint32_t>(token);
  slots_[at] = {nullptr, slots_[at].generation + 1, false};
  free_.push_back(at);
  if (epoll_.is_open()) ::epoll_ctl(epoll_.native_handle(), EPOLL_CTL_DEL, fd, nullptr);
  if (free_.size() == slots_.size()) epoll_.cancel();  // with nobody to watch, the loop need not wait
}

void Readiness::Again(Token token) {
  if (Find(token) == nullptr || std::exchange(slots_[static_cast<std::uint32_t>(token)].again, true)) return;
  again_.push_back(token);
  if (again_.size() > 1) return;
  boost::asio::post(epoll_.get_executor(), [self = shared_from_this()] {
    for (const Token ready : std::exchange(self->again_, {})) {
      if (self->Find(ready) == nullptr) continue;
      self->slots_[static_cast<std::uint32_t>(ready)].again = false;
      self->Tell(ready);
    }
  });
}

void Readiness::HoldReaders(bool held) {
  holding_ = held;
  if (held) return;
  for (const Token token : std::exchange(held_, {})) {
    if (Find(token) == nullptr) continue;
    slots_[static_cast<std::uint32_t>(token)].held = false;
    Again(token);
  }
}

void Readiness::Close() {
  boost::system::error_code ignored;
  epoll_.close(ignored);
  slots_.clear();
  free_.clear();
}

Readiness::Socket* Readiness::Find(Token token) const {
  const auto at = static_cast<std::uint32_t>(token);
  if (at >= slots_.size() || slots_[at].generation != token >> 32) return nullptr;
  return slots_[at].socket;
}

void Readiness::Tell(Token token) {
  if (Socket* socket = Find(token)) {
    if (!holding_) {
      socket->TellReader();
    } else if (!std::exchange(slots_[static_cast<std::uint32_t>(token)].held, true)) {
      held_.push_back(token);
    }
  }
  if (Socket* socket = Find(token)) socket->TellWriter();
}

void Readiness::Watch() {
  if (watching_ || free_.size() == slots_.size() || !epoll_.is_open()) return;
  watching_ = true;
  epoll_.async_wait(boost::asio::posix::stream_descriptor::wait_read,
                    [self = shared_from_this()](const boost::system::error_code& error) {
                      self->watching_ = false;
                      if (!error) self->Turn();
                      self->Watch();
                    });
}

void Readiness::Turn() {
  const int count = ::epoll_wait(epoll_.native_handle(), events_.data(), kEventsAtOnce, 0);
  if (count <= 0) return;
  for (std::span<const epoll_event> left(events_.data(), static_cast<std::size_t>(count)); !left.empty();) {
    const auto some = left.first(std::min(left.size(), SocketBatch::kMost));
    TellAll(some);
    left = left.subspan(some.size());
  }
}

void Readiness::TellAll(std::span<const epoll_event> events) {
  for (const epoll_event& event : events) {
    const bool hung_up = (event.events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0;
    if (Socket* socket = Find(event.data.u64)) {
      socket->BecomeReady((event.events & EPOLLIN) != 0 || hung_up, (event.events & EPOLLOUT) != 0 || hung_up, hung_up);
    }
  }
  if (!holding_) ReadAhead(events);
  for (const epoll_event& event : events) {
    Tell(event.data.u64);
    if (Socket* socket = Find(event.data.u64)) socket->ForgetAhead();
  }
}

void Readiness::ReadAhead(std::span<const epoll_event> events) {
  std::array<Transfer, SocketBatch::kMost> transfers;
  std::array<Socket*, SocketBatch::kMost> sockets;
  std::size_t count = 0;
  for (const epoll_event& event : events) {
    Socket* const socket = Find(event.data.u64);
    const int fd = socket == nullptr ? -1 : socket->ReadsAhead();
    if (fd < 0) continue;
    transfers[count] = {fd, ahead_[count].data(), kAheadBytes, 0};
    sockets[count++] = socket;
  }
  if (!sockets_.Gains(count)) return;
  sockets_.Run(SocketBatch::Way::kReceive, std::span(transfers).first(count));
  for (std::size_t i = 0; i < count; ++i) {
    if (transfers[i].done <= 0) continue;  // its own read finds an end or a fault again
    const auto bytes = static_cast<std::size_t>(transfers[i].done);
    sockets[i]->TakeAhead({ahead_[i].data(), bytes}, bytes < kAheadBytes);
  }
}

}  // namespace quorate::net
