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
    std::string name;  // "home", "edge-1", ...
    clockid_t clock{};
    std::uint64_t busy_ns = 0;        // on a core, since its start
    double utilization = 0;           // the share of the last second
    net::ServerMetrics metrics = {};  // as of the last Count
  };

  virtual ~ThreadCounters() = default;

  // Asks every reactor for its numbers; without edges `done` is called from inside.
  virtual void CollectMetrics(std::function<void()> done) = 0;
  virtual bool has_port() const = 0;
  virtual const std::vector<Thread>& threads() const = 0;
  virtual net::ServerMetrics TotalMetrics() const = 0;  // as of the last Count
  virtual std::uint64_t stalled_ns() const = 0;         // The total length of the stalled intervals.
};

}  // namespace quorate::server
