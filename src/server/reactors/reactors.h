// Reactors manages the event loops that serve the etcd port: the main thread and the worker threads. It starts and
// stops the workers, sums the metrics of all threads, and measures the CPU utilization of each.
//
// Runs on the main thread. The main thread's executor must not run again after Stop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <ctime>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "frontend/etcd/common/wiring.h"
#include "monitor/metrics/thread_counters.h"
#include "net/server/listener.h"
#include "net/stream_offloader.h"
#include "requests/request_gate.h"
#include "worker/main_thread_hub.h"

namespace quorate::server {

class WorkerThread;
class StallMonitor;
class SpaceRegistry;

class Reactors final : public ThreadCounters {
 public:
  // `port` is null if the node has no client port. Start then creates no workers.
  Reactors(coord::Backend& group, env::Executor& executor, net::Listener* port);
  ~Reactors() override;

  // Starts the worker threads. Call it before the port accepts connections. The workers forward plain HTTP requests to
  // `main_http` on the main thread.
  void Start(std::size_t workers, net::HttpService& main_http, SpaceRegistry& registry,
             const frontend::etcd::Options& options, requests::NodeContext& requests);
  // Calls `on_stall` on another thread in each interval in which an event loop is stalled. Call it after Start.
  void MonitorStalls(std::uint64_t interval_ns, std::function<void()> on_stall);
  // Lets the workers do the socket work of the main thread's streams, until Stop. Call it after Start.
  void OffloadStreams(net::Reactor& main_reactor, net::StreamOffloader::Policy policy);
  std::uint64_t stalled_ns() const override;
  std::vector<env::Executor*> WorkerExecutors() const;
  // Stops and joins the workers. Requires that the system group still exists and that no space is offloaded.
  void Stop();
  // Publishes the system group's current ClusterView to the workers (worker/main_thread_hub.h).
  void Publish() {
    if (!workers_.empty()) hub_.Publish();
  }
  bool HasEventBacklog();           // True if any worker lags behind on watch events (worker/watch_feed.h).
  void Poll(std::uint64_t now_ns);  // Call several times per second.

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
  std::vector<Thread> threads_;  // The main thread, then the workers.
  std::uint64_t last_sample_ns_ = 0;
  std::uint64_t saturated_seconds_ = 0;  // Consecutive seconds in which some thread was saturated.
  std::unique_ptr<StallMonitor> stalls_;
  std::unique_ptr<net::StreamOffloader> offloader_;
};

}  // namespace quorate::server
