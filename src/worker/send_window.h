// SendWindow limits the bytes of requests that are queued from one worker thread to the groups. While more than
// kInFlightBytesMax are queued, the worker stops reading its sockets. A request stops counting when its group receives
// it, however long the reply takes.
//
// Runs on the worker thread. OnAck may be called from any thread.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>

#include "env/executor.h"

namespace quorate::worker {

// Access to a worker thread's sockets. Requests are measured by the bytes that were read from the sockets.
struct SocketHooks {
  std::function<std::uint64_t()> bytes_read = [] { return std::uint64_t{0}; };  // Total since startup.
  std::function<void(bool)> pause_reading = [](bool) {};
};

class SendWindow {
 public:
  static constexpr std::uint64_t kInFlightBytesMax = 8 << 20;
  static constexpr std::uint64_t kTaskBytes = 1024;  // Charged for each task in addition to the bytes read.

  SendWindow(env::Executor& worker, SocketHooks socket_hooks)
      : worker_(worker), socket_hooks_(std::move(socket_hooks)) {}

  // Accounts for one more task. Returns the bytes charged, which must later be passed to OnAck.
  std::uint64_t OnSend() {
    const std::uint64_t before = std::exchange(sent_bytes_, ++tasks_ * kTaskBytes + socket_hooks_.bytes_read());
    sent_bytes_ = std::max(sent_bytes_, before);  // bytes_read returns 0 while the worker shuts down.
    if (!paused_ && sent_bytes_ > limit_) UpdateLimit();
    return sent_bytes_ - before;
  }
  void OnAck(std::uint64_t bytes) {
    acked_bytes_ += bytes;
    if (awaiting_ack_ && awaiting_ack_.exchange(false)) worker_.Post([this] { UpdateLimit(); });
  }

 private:
  static constexpr std::size_t kCacheLine = 64;

  // awaiting_ack_ is set before acked_bytes_ is read. So a concurrent OnAck is either seen here or posts another
  // update.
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
  std::uint64_t limit_ = kInFlightBytesMax;  // As of the last UpdateLimit.
  bool paused_ = false;
  alignas(kCacheLine) std::atomic<std::uint64_t> acked_bytes_ = 0;
  std::atomic<bool> awaiting_ack_ = false;
};

}  // namespace quorate::worker
