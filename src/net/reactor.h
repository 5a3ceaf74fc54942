// Reactor: what all connections of one event loop share: the end-of-turn flush, timers, and the two big buffers that no
// idle connection should own.
//
// One per io_context, which exactly one thread runs (build it with concurrency hint 1). Called by listeners, sessions
// and channels; created at wiring. Thread rule: the loop's thread. Invariant: an object queued with QueueFlush is
// flushed once, after the handlers that were ready with the one that queued it.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "net/timer_wheel.h"

namespace boost::asio {
class io_context;
}

namespace quorate::requests {
class RequestGate;
}

namespace quorate::net {

class Readiness;
class Stream;
class StreamOffloader;
struct IoResult;

class Flushable {
 public:
  virtual ~Flushable() = default;
  virtual void FlushNow() = 0;
  virtual void OnSent(const IoResult& /*put*/, std::string_view /*bytes*/) {}  // the end of each Reactor::Send

 protected:
  bool flush_queued() const { return flush_queued_; }
  bool bulk_queued() const { return bulk_queued_; }

 private:
  friend class Reactor;
  bool flush_queued_ = false;
  bool bulk_queued_ = false;
};

class Reactor {
 public:
  static constexpr std::size_t kReadBufferBytes = 64 * 1024;

  // Whether several sockets may share a system call (net/socket_batch.h). A server's do; a client with one would gain
  // nothing, and a load generator is to burden a server as ordinary clients do.
  enum class SystemCalls { kPerSocket, kShared };

  explicit Reactor(boost::asio::io_context& context, SystemCalls calls = SystemCalls::kPerSocket);
  Reactor(const Reactor&) = delete;
  Reactor& operator=(const Reactor&) = delete;
  ~Reactor();

  boost::asio::io_context& context();
  const std::shared_ptr<Readiness>& readiness();
  void QueueFlush(std::shared_ptr<Flushable> who);
  // For who has more to write than one write should take: flushed in a later turn, one of these to a turn, so that
  // everybody else waits for one large write at most.
  void QueueBulk(std::shared_ptr<Flushable> who);
  // Like QueueBulk, for a step of a TLS handshake, but the newest step runs first. If thousands of clients reconnect at
  // once, the oldest have given up by their turn. Serving those first would finish no handshake in time.
  void QueueHandshake(std::shared_ptr<Flushable> who);
  // From FlushNow only: a write that may leave in one system call with those of others.
  void Send(std::shared_ptr<Flushable> who, Stream& stream, std::string_view bytes);
  void Arm(Timer& timer, std::uint64_t due_ns);
  void HoldReading(bool held);  // while it is held, no socket is read; writing goes on
  // Scratch memory, valid until the current handler returns.
  std::span<char> read_buffer();
  std::string& write_buffer();

  static std::uint64_t NowNs();        // monotonic
  static std::uint64_t CoarseNowNs();  // the same, as of the last tick of the kernel: up to 10 ms ago, and cheap

  requests::RequestGate* gate = nullptr;  // If set, it admits and accounts for the requests of all listeners.
  StreamOffloader* offloader = nullptr;   // If set, other threads can do the socket work of this reactor's streams.

 private:
  struct State;
  std::shared_ptr<State> state_;
};

}  // namespace quorate::net
