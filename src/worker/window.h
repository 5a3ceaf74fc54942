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

namespace quorate::edge {

// An edge's sockets. Requests of every kind are weighed by the bytes that they came in.
struct Intake {
  std::function<std::uint64_t()> bytes_read = [] { return std::uint64_t{0}; };  // since the start
  std::function<void(bool)> pause_reading = [](bool) {};
};

class Window {
 public:
  static constexpr std::uint64_t kInFlightBytesMax = 8 << 20;
  static constexpr std::uint64_t kTaskBytes = 1024;  // what a request holds besides its own

  Window(env::Executor& worker, Intake intake) : worker_(worker), intake_(std::move(intake)) {}

  // One more task is sent. Returns its weight, which is owed to Taken.
  std::uint64_t Send() {
    const std::uint64_t before = std::exchange(sent_, ++tasks_ * kTaskBytes + intake_.bytes_read());
    sent_ = std::max(sent_, before);  // an edge that ends has read nothing
    if (!paused_ && sent_ > limit_) Weigh();
    return sent_ - before;
  }
  void OnAck(std::uint64_t bytes) {
    acked_bytes_ += bytes;
    if (awaits_ && awaits_.exchange(false)) worker_.Post([this] { Weigh(); });
  }

 private:
  static constexpr std::size_t kCacheLine = 64;

  // It says that it waits before it looks: so it sees what is taken meanwhile, or is told.
  void Weigh() {
    awaits_ = true;
    limit_ = acked_bytes_ + kInFlightBytesMax;
    const bool full = sent_ > limit_;
    if (!full) awaits_ = false;
    if (std::exchange(paused_, full) != full) intake_.pause_reading(full);
  }

  env::Executor& worker_;
  const Intake intake_;
  std::uint64_t tasks_ = 0, sent_ = 0;
  std::uint64_t limit_ = kInFlightBytesMax;  // as of the last look
  bool paused_ = false;
  alignas(kCacheLine) std::atomic<std::uint64_t> acked_bytes_ = 0;
  std::atomic<bool> awaits_ = false;
};

}  // namespace quorate::edge
