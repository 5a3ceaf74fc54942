#include "server/reactors/stall_monitor.h"

#include <pthread.h>

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <utility>

#include "base/time_units.h"

namespace quorate::server {
namespace {

// A loop that used less than 1/50 of an interval counts as idle, and is not woken for a probe.
constexpr std::uint64_t kWorkingShareOfInterval = 50;
// The probe takes three turns of the loop, like a heartbeat: its timer fires, the core runs, and the socket is written.
constexpr int kProbeTurns = 3;
constexpr std::uint64_t kReportedStallMaxNs = 10 * kSecond;

void PostProbe(env::Executor* executor, std::shared_ptr<std::atomic<bool>> pending, int turns) {
  if (turns == 0) return pending->store(false);
  executor->Post(std::bind_front(PostProbe, executor, std::move(pending), turns - 1));
}

}  // namespace

StallMonitor::StallMonitor(const std::vector<Loop>& loops, std::uint64_t interval_ns, std::function<void()> on_stall)
    : interval_ns_(interval_ns), on_stall_(std::move(on_stall)) {
  for (const Loop& loop : loops) loops_.push_back({loop, loop.cpu_ns(), std::make_shared<std::atomic<bool>>()});
}

void StallMonitor::Start() {
  thread_ = std::jthread([this](const std::stop_token& stop) {
    ::pthread_setname_np(::pthread_self(), "stall-monitor");
    std::mutex mutex;
    std::unique_lock lock(mutex);
    std::condition_variable_any wake;
    const std::chrono::nanoseconds interval(interval_ns_);
    while (!wake.wait_for(lock, stop, interval, [&stop] { return stop.stop_requested(); })) Poll();
  });
}

void StallMonitor::Poll() {
  bool stalled = false;
  bool report = false;
  for (LoopState& state : loops_) {
    const std::uint64_t before_ns = std::exchange(state.cpu_ns, state.loop.cpu_ns());
    if (state.cpu_ns - before_ns < interval_ns_ / kWorkingShareOfInterval) continue;
    if (state.probe_pending->exchange(true)) {
      stalled = true;
      state.stalled_ns += interval_ns_;
      report |= state.stalled_ns <= kReportedStallMaxNs;
    } else {
      state.stalled_ns = 0;
      PostProbe(state.loop.executor, state.probe_pending, kProbeTurns);
    }
  }
  if (stalled) stalled_ns_ += interval_ns_;
  if (report) on_stall_();
}

}  // namespace quorate::server
