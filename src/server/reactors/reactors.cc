#include "server/reactors/reactors.h"

#include <pthread.h>

#include <algorithm>
#include <ranges>
#include <utility>

#include "base/log.h"
#include "base/time_units.h"
#include "server/reactors/stall_monitor.h"
#include "server/reactors/worker_thread.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kSampleIntervalNs = kSecond;
constexpr double kSaturatedUtilization = 0.9;
constexpr std::uint64_t kLogAfterSeconds = 10;
constexpr std::uint64_t kLogIntervalSeconds = 600;
// A request's socket work is about as much as its work on the main thread, so two workers keep up with that thread.
// More would only make the batches smaller, and cost it more wake-ups.
constexpr std::ptrdiff_t kSocketWorkersMax = 2;

std::uint64_t CpuNs(clockid_t clock) {
  timespec time{};
  ::clock_gettime(clock, &time);
  return time.tv_sec * kSecond + time.tv_nsec;
}

}  // namespace

Reactors::Reactors(coord::Backend& group, env::Executor& executor, net::Listener* port)
    : executor_(executor), hub_(group, executor), port_(port), last_sample_ns_(net::Reactor::NowNs()) {
  AddThread("home", ::pthread_self());
}

Reactors::~Reactors() {
  Stop();
}

void Reactors::AddThread(std::string name, pthread_t thread) {
  clockid_t clock{};
  CHECK(::pthread_getcpuclockid(thread, &clock) == 0);
  threads_.push_back({std::move(name), clock, CpuNs(clock)});
}

// The listeners of one port refer to each other. So all workers are created before the first one starts, and Stop
// destroys none until the last one has stopped.
void Reactors::Start(std::size_t workers, net::HttpService& main_http, SpaceRegistry& registry,
                     const frontend::etcd::Options& options, requests::NodeContext& requests) {
  if (port_ == nullptr) return;
  while (workers_.size() < workers) {
    frontend::etcd::Options own = options;
    own.requests = registry.traffic().NewCounters(coord::kSystemGroup, coord::kDefaultSpace, ClientProtocol::kEtcd);
    workers_.push_back(
        std::make_unique<WorkerThread>(workers_.size() + 1, hub_, *port_, main_http, registry, own, requests));
  }
  for (const auto& worker : workers_) {
    const std::string name = std::string("edge-").append(std::to_string(threads_.size()));
    AddThread(name, worker->Start(name));
  }
}

void Reactors::MonitorStalls(std::uint64_t interval_ns, std::function<void()> on_stall) {
  std::vector<StallMonitor::Loop> loops;
  loops.reserve(threads_.size());
  for (std::size_t i = 0; i < threads_.size(); ++i) {
    loops.push_back({i == 0 ? &executor_ : &workers_[i - 1]->executor(), std::bind_front(CpuNs, threads_[i].clock)});
  }
  stalls_ = std::make_unique<StallMonitor>(loops, interval_ns, std::move(on_stall));
  stalls_->Start();
}

void Reactors::OffloadStreams(net::Reactor& main_reactor, net::StreamOffloader::Policy policy) {
  if (workers_.empty()) return;
  std::vector<net::StreamOffloader::Worker> targets;
  for (const auto& worker : workers_ | std::views::take(kSocketWorkersMax)) targets.push_back(worker->OffloadTarget());
  offloader_ = std::make_unique<net::StreamOffloader>(main_reactor, std::move(targets), policy);
}

std::uint64_t Reactors::stalled_ns() const {
  return stalls_ == nullptr ? 0 : stalls_->stalled_ns();
}

std::vector<env::Executor*> Reactors::WorkerExecutors() const {
  std::vector<env::Executor*> executors(workers_.size());
  std::ranges::transform(workers_, executors.begin(), [](const auto& worker) { return &worker->executor(); });
  return executors;
}

void Reactors::Stop() {
  stalls_.reset();
  for (const auto& worker : workers_) worker->Stop();
  offloader_.reset();
  workers_.clear();
}

bool Reactors::HasEventBacklog() {
  return std::ranges::any_of(workers_, [](const auto& worker) { return worker->HasEventBacklog(); });
}

void Reactors::Poll(std::uint64_t now_ns) {
  Publish();
  if (now_ns < last_sample_ns_ + kSampleIntervalNs) return;
  const auto elapsed_ns = static_cast<double>(now_ns - std::exchange(last_sample_ns_, now_ns));
  for (Thread& thread : threads_) {
    const std::uint64_t before = std::exchange(thread.busy_ns, CpuNs(thread.clock));
    thread.utilization = std::min(1.0, static_cast<double>(thread.busy_ns - before) / elapsed_ns);
  }
  LogIfSaturated();
}

void Reactors::LogIfSaturated() {
  const bool saturated =
      std::ranges::any_of(threads_, [](const Thread& thread) { return thread.utilization >= kSaturatedUtilization; });
  saturated_seconds_ = saturated ? saturated_seconds_ + 1 : 0;
  if (saturated_seconds_ % kLogIntervalSeconds != kLogAfterSeconds) return;
  std::string line = "a thread is at its CPU limit:";
  for (const Thread& thread : threads_) {
    line.append(" ").append(thread.name).append(" ").append(std::to_string(static_cast<int>(100 * thread.utilization)));
    line.append(&thread == &threads_.back() ? " %" : " %,");
  }
  LogInfo(line);
}

void Reactors::CollectMetrics(std::function<void()> done) {
  if (port_ != nullptr) threads_.front().metrics = port_->metrics();
  if (workers_.empty()) return done();
  const auto round = std::make_shared<std::pair<std::size_t, std::function<void()>>>(workers_.size(), std::move(done));
  for (std::size_t i = 0; i < workers_.size(); ++i) {
    workers_[i]->CollectMetrics([this, i, round](const net::ServerMetrics& metrics) {
      threads_[i + 1].metrics = metrics;
      auto& [missing, then] = *round;
      if (--missing == 0) std::exchange(then, nullptr)();
    });
  }
}

net::ServerMetrics Reactors::TotalMetrics() const {
  net::ServerMetrics total;
  for (const Thread& thread : threads_) total.Add(thread.metrics);
  return total;
}

}  // namespace quorate::server
