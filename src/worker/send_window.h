// Window: the bound on what one edge has sent to groups, and they have not taken yet.
//
// Owned by the edge's first EdgeBackend, used by all its crossings. Thread rule: the edge's; Taken on any.
// Invariant: while more than kUnderWayBytesMax have not been taken, the edge reads no socket. What was taken counts no
// more, however long its answer takes.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>

#include "env/executor.h"

namespace quorate::worker {

// An edge's sockets. Requests of every kind are weighed by the bytes that they came in.
struct SocketHooks {
  std::function<std::uint64_t()> bytes_read = [] { return std::uint64_t{0}; };  // since the start
  std::function<void(bool)> pause_reading = [](bool) {};
};

class SendWindow {
 public:
  static constexpr std::uint64_t kInFlightBytesMax = 8 << 20;
  static constexpr std::uint64_t kTaskBytes = 1024;  // what a request holds besides its own

  SendWindow(env::Executor& worker, SocketHooks socket_hooks)
      : worker_(worker), socket_hooks_(std::move(socket_hooks)) {}

  // One more task is sent. Returns its weight, which is owed to Taken.
  std::uint64_t OnSend() {
    const std::uint64_t before = std::exchange(sent_bytes_, ++tasks_ * kTaskBytes + socket_hooks_.bytes_read());
    sent_bytes_ = std::max(sent_bytes_, before);  // an edge that ends has read nothing
    if (!paused_ && sent_bytes_ > limit_) UpdateLimit();
    return sent_bytes_ - before;
  }
  void OnAck(std::uint64_t bytes) {
    acked_bytes_ += bytes;
    if (awaiting_ack_ && awaiting_ack_.exchange(false)) worker_.Post([this] { UpdateLimit(); });
  }

 private:
  static constexpr std::size_t kCacheLine = 64;

  // It says that it waits before it looks: so it sees what is taken meanwhile, or is told.
  void UpdateLimit() {
    awaiting_ack_ = true;
    limit_ = acked_bytes_ + kInFlightBytesMax;
    const bool full = sent_bytes_ > limit_;
    if (!full) awaiting_ack_ = false;
    if (std::exchange(paused_, full) != full) socket_hooks_.pause_reading(full);
  }

  env::Executor& worker_;
  const SocketHooks socket_hooks_;
  std::uint64_t tasks_ = 0, sent_bytes_ = 0;
  std::uint64_t limit_ = kInFlightBytesMax;  // as of the last look
  bool paused_ = false;
  alignas(kCacheLine) std::atomic<std::uint64_t> acked_bytes_ = 0;
  std::atomic<bool> awaiting_ack_ = false;
};

}  // namespace quorate::worker
