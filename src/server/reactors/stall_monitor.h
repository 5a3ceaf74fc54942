// StallMonitor notices from a thread of its own that an event loop is working but does not get to its waiting tasks.
//
// Most long work runs in slices, but some does not: a ZooKeeper response of hundreds of megabytes is built in one
// step. Meanwhile the node sends no heartbeat, and its peers would take it for dead. So the node sends them a
// busy notice for each stalled interval, and they postpone their elections (replica/busy_peers.h).
//
// A loop that uses no CPU time is not stalled in this sense, so a frozen process or a hanging disk causes no notice.
// The notices end when one stall has lasted 10 s, so that the peers stop routing requests to a node in an endless loop.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <thread>
#include <vector>

#include "env/executor.h"

namespace quorate::server {

class StallMonitor {
 public:
  struct Loop {
    env::Executor* executor;
    std::function<std::uint64_t()> cpu_ns;  // Reads the CPU clock of the loop's thread.
  };

  // The loops outlive the monitor. `on_stall` is called from Poll.
  StallMonitor(const std::vector<Loop>& loops, std::uint64_t interval_ns, std::function<void()> on_stall);

  // Starts a thread that calls Poll once per interval, until the monitor is destroyed.
  void Start();
  // Posts a probe to each loop that is working. A loop that goes on working without running its probe is stalled.
  void Poll();
  // The sum of the intervals in which a loop was stalled. Any thread.
  std::uint64_t stalled_ns() const { return stalled_ns_; }

 private:
  struct LoopState {
    Loop loop;
    std::uint64_t cpu_ns;
    std::shared_ptr<std::atomic<bool>> probe_pending;
    std::uint64_t stalled_ns = 0;  // Accumulated since the pending probe was posted.
  };

  std::vector<LoopState> loops_;
  const std::uint64_t interval_ns_;
  const std::function<void()> on_stall_;
  std::atomic<std::uint64_t> stalled_ns_ = 0;
  std::jthread thread_;
};

}  // namespace quorate::server
