// ThreadCounters gives metrics and health reports the load and the traffic of the threads that serve clients.
//
// The server implements it. All methods run on the main thread.
#pragma once

#include <cstdint>
#include <ctime>
#include <functional>
#include <string>
#include <vector>

#include "net/server/listener.h"

namespace quorate::server {

class ThreadCounters {
 public:
  struct Thread {
    std::string name;  // "home" for the main thread, "edge-N" for a worker.
    clockid_t clock{};
    std::uint64_t busy_ns = 0;        // CPU time since the thread started.
    double utilization = 0;           // The busy fraction of the last second.
    net::ServerMetrics metrics = {};  // As of the last CollectMetrics().
  };

  virtual ~ThreadCounters() = default;

  // Fetches the metrics of every thread, and then calls `done`. Without worker threads, `done` runs before this
  // returns.
  virtual void CollectMetrics(std::function<void()> done) = 0;
  virtual bool has_port() const = 0;
  virtual const std::vector<Thread>& threads() const = 0;
  virtual net::ServerMetrics TotalMetrics() const = 0;  // As of the last CollectMetrics().
  virtual std::uint64_t stalled_ns() const = 0;         // The total length of the stalled intervals.
};

}  // namespace quorate::server
