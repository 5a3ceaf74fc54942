// Reactors: the threads that serve the client port, home and its edges: their beginning and end, what they have counted
// together, and how busy each is.
//
// Made by Node. Thread rule: home's thread, whose executor does not run again after Stop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <ctime>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "frontend/etcd/wiring.h"
#include "monitor/metrics/thread_counters.h"
#include "net/server/listener.h"
#include "worker/main_thread_hub.h"

namespace quorate::server {

class WorkerThread;
class StallMonitor;
class SpaceRegistry;

class Reactors final : public ThreadCounters {
 public:
  // `port`: null when there is none for clients.
  Reactors(coord::Backend& group, env::Executor& executor, net::Listener* port);
  ~Reactors() override;

  // Before the port accepts. `at_home` is what it answers with.
  void Start(std::size_t workers, net::HttpService& main_http, SpaceRegistry& registry,
             const frontend::etcd::Options& options);
  // Calls `on_stall` on another thread in each interval in which a reactor is stalled. REQUIRES that Start was called.
  void MonitorStalls(std::uint64_t interval_ns, std::function<void()> on_stall);
  std::uint64_t stalled_ns() const override;
  std::vector<env::Executor*> WorkerExecutors() const;
  void Stop();  // while the group is there, and no space is lent
  // The group may have changed (worker/main_thread_hub.h).
  void Publish() {
    if (!workers_.empty()) hub_.Publish();
  }
  bool HasEventBacklog();           // any edge (worker/watch_feed.h)
  void Poll(std::uint64_t now_ns);  // several times a second

  void CollectMetrics(std::function<void()> done) override;
  bool has_port() const override { return port_ != nullptr; }
  const std::vector<Thread>& threads() const override { return threads_; }
  net::ServerMetrics TotalMetrics() const override;

 private:
  void AddThread(std::string name, pthread_t thread);
  void LogIfSaturated();

  env::Executor& executor_;
  worker::MainThreadHub hub_;
  net::Listener* const port_;
  std::vector<std::unique_ptr<WorkerThread>> workers_;
  std::vector<Thread> threads_;  // home, then the edges
  std::uint64_t last_sample_ns_ = 0;
  std::uint64_t saturated_seconds_ = 0;  // in a row, in which one was at its limit
  std::unique_ptr<StallMonitor> stalls_;
};

}  // namespace quorate::server
