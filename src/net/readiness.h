// Readiness: tells the sockets of one reactor when they can be read or written. An epoll set of its own, watched by the
// reactor as one descriptor.
//
// Boost.Asio pays one epoll_ctl for every wait on a socket; here a socket is registered once, edge-triggered, and a
// turn of the loop tells all that became ready. What several have to say is read with one system call, before they are
// told (docs/dev/design/004-cost-of-a-request.md has the figures).
//
// Owned by Reactor, used by TcpStream. Thread rule: the reactor's thread. Invariants:
//  1. A socket hears nothing after Remove, also when it is removed from inside another's event.
//  2. Events come from the loop, never from inside a call.
#pragma once

#include <sys/epoll.h>

#include <array>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "net/socket_batch.h"

namespace quorate::net {

class Readiness : public std::enable_shared_from_this<Readiness> {
 public:
  class Socket {
   public:
    virtual ~Socket() = default;
    // What epoll told: an edge. It stays true until reading or writing says otherwise.
    virtual void BecomeReady(bool readable, bool writable, bool hung_up) = 0;
    // What to read ahead of TellReader; -1: nothing, for nobody would take it at once.
    virtual int ReadsAhead() const { return -1; }
    // The next bytes, which stay where they are until ForgetAhead; `all`: there were no more.
    virtual void TakeAhead(std::string_view /*bytes*/, bool /*all*/) {}
    virtual void ForgetAhead() {}
    // Calls whoever waits for what is ready. The socket may be gone when one of them returns.
    virtual void TellReader() = 0;
    virtual void TellWriter() = 0;
  };
  using Token = std::uint64_t;

  Readiness(boost::asio::io_context& context, bool shared_calls);
  Readiness(const Readiness&) = delete;
  Readiness& operator=(const Readiness&) = delete;

  // When the kernel has no room for one more (ENOMEM, fs.epoll.max_user_watches) the connection is shut down, and the
  // socket finds its end.
  Token Add(int fd, Socket* socket);
  void Remove(Token token, int fd);
  // Tells the socket's waiters with the loop's next turn; once, however often it is asked before.
  void Again(Token token);
  // While they are held, readers are not told; they are afterwards.
  void HoldReaders(bool held);
  void Close();  // nobody hears anything any more

 private:
  static constexpr int kEventsAtOnce = 256;
  static constexpr std::size_t kAheadBytes = 2048;  // most requests are smaller

  struct Slot {
    Socket* socket = nullptr;
    std::uint32_t generation = 0;
    bool again = false;
    bool held = false;  // it is in held_
  };

  Socket* Find(Token token) const;
  void Tell(Token token);
  void Watch();
  void Turn();
  void TellAll(std::span<const epoll_event> events);
  void ReadAhead(std::span<const epoll_event> events);

  boost::asio::posix::stream_descriptor epoll_;
  std::vector<Slot> slots_;
  std::vector<std::uint32_t> free_;
  std::vector<Token> again_;
  std::vector<Token> held_;
  std::array<epoll_event, kEventsAtOnce> events_;
  SocketBatch sockets_;
  std::array<std::array<char, kAheadBytes>, SocketBatch::kMost> ahead_;
  bool watching_ = false;
  bool holding_ = false;
};

}  // namespace quorate::net
