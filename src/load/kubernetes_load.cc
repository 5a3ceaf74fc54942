#include "load/kubernetes_load.h"

#include <algorithm>
#include <array>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <memory>
#include <random>
#include <utility>

#include "base/hex.h"
#include "base/time_units.h"
#include "load/api_server.h"
#include "load/event_checker.h"
#include "load/kubernetes_traffic.h"
#include "load/latency_histogram.h"
#include "net/reactor.h"

namespace quorate::cli {
namespace {

struct TrafficMix {
  std::uint64_t writes_per_read;  // Zero means no reads.
  std::size_t idle_watches;       // Per API server.
  std::int64_t page_keys;
  std::uint64_t call_limit_ns, lag_limit_ns, slow_windows_percent;
};
// The traffic of kube-apiserver 1.34, and Kubernetes' own objective for calls.
constexpr TrafficMix kApiServerMix{7, 52, 10'000, kSecond, kSecond, 0};
constexpr TrafficMix kLightMix{0, 0, 500, 50 * kMillisecond, 100 * kMillisecond, 1};

constexpr std::uint64_t kProgressIntervalNs = 100 * kMillisecond;
constexpr std::uint64_t kBacklogMaxNs = 10 * kSecond;  // A run that falls this far behind is abandoned.
constexpr std::uint64_t kDrainTimeoutNs = 30 * kSecond;
constexpr std::uint64_t kExtensionFactor = 3;            // A short run may last this many times as long as planned,
constexpr std::uint64_t kExtendedMaxNs = 300 * kSecond;  // but no longer than this.
constexpr std::size_t kFillCallsMax = 32;                // Per API server.
constexpr std::size_t kLoadCallsMax = 512;
constexpr std::size_t kRelistingServer = 0;

// These are the API server's defaults for the leases of events.
constexpr std::int64_t kEventTtlSeconds = 3'660;
constexpr std::uint64_t kLeaseReuseNs = 60 * kSecond;
constexpr std::uint64_t kEventsPerLease = 1'000;

class KubernetesRun {
 public:
  explicit KubernetesRun(const KubernetesOptions& options)
      : options_(options),
        planned_ns_(SecondsToNs(options.seconds)),
        duration_ns_(planned_ns_),
        reactor_(context_),
        timer_(context_),
        traffic_(options.nodes, "bench/" + Hex(std::random_device()(), 8) + "/") {}

  Result<KubernetesReport> Run() {
    for (std::size_t i = 0; i < EventChecker::kWatchers; ++i) {
      SimulatedApiServer::Hooks hooks{
          .connected = [this] { OnConnected(); },
          .changed = [this, i](auto kind, auto revision, const auto& change) { OnEvent(i, kind, revision, change); },
          .failed = [this](const Status& status) { Check(status); }};
      servers_.push_back(std::make_unique<SimulatedApiServer>(reactor_, traffic_, std::move(hooks)));
      servers_.back()->Connect(options_.endpoints[i % options_.endpoints.size()]);
    }
    context_.run();
    if (phase_ == Phase::kMeasuring) EndMeasurement();
    if (phase_ != Phase::kDraining) return report_.failure;
    report_.nodes = options_.nodes;
    report_.writes = writes_.histogram().count();
    report_.write_p50_ns = writes_.histogram().Percentile(0.5);
    report_.write_p99_ns = writes_.histogram().Percentile(0.99);
    report_.lag_p50_ns = lag_.histogram().Percentile(0.5);
    report_.lag_p99_ns = lag_.histogram().Percentile(0.99);
    report_.windows = WindowsIn(std::min(duration_ns_, drain_ns_ - measure_ns_));
    report_.slow_windows = CountSlowWindows(report_.windows);
    report_.slow_windows_max = report_.windows * mix_.slow_windows_percent / 100;
    report_.reads = reads_.histogram().count();
    report_.read_p99_ns = reads_.histogram().Percentile(0.99);
    report_.ended_with_backlog = !options_.light_mix && std::ranges::any_of(backlogs_, &BacklogTracker::HasBacklog);
    return report_;
  }

 private:
  enum class Phase : std::uint8_t { kFilling, kWarmingUp, kMeasuring, kDraining };

  static std::uint64_t WindowsIn(std::uint64_t ns) {
    return (ns + LatencyObjective::kWindowNs - 1) / LatencyObjective::kWindowNs;
  }

  std::uint64_t CountSlowWindows(std::uint64_t windows) const {
    std::uint64_t slow = 0;
    for (std::size_t window = 0; window < windows; ++window) {
      if (writes_.IsMissedIn(window) || reads_.IsMissedIn(window) || lag_.IsMissedIn(window)) ++slow;
    }
    return slow;
  }

  // The intervals of a short run shrink, but the list of pods does not. So the run goes on until that has caught up.
  void ExtendForRelist(std::uint64_t now) {
    const std::uint64_t extended_ns = duration_ns_ + LatencyObjective::kWindowNs;
    const bool allowed = extended_ns <= std::min(kExtensionFactor * planned_ns_, kExtendedMaxNs);
    if (now >= end_ns() && !report_.relist_seconds && allowed) duration_ns_ = extended_ns;
  }

  void StopIfMissed(std::uint64_t now) {
    const std::uint64_t finished_windows = (now - measure_ns_) / LatencyObjective::kWindowNs;
    if (CountSlowWindows(finished_windows) * 100 <= WindowsIn(duration_ns_) * mix_.slow_windows_percent) return;
    duration_ns_ = finished_windows * LatencyObjective::kWindowNs;
    EndMeasurement();
  }

  void Check(const Status& status) {
    if (status.ok()) return;
    if (report_.failure.ok()) report_.failure = status;
    context_.stop();
  }

  void OnConnected() {
    if (++connected_ < servers_.size()) return;
    fill_start_ns_ = net::Reactor::NowNs();
    RenewLease(fill_start_ns_);
    Fill();
    Tick();
  }

  bool HasCallsInFlight() const {
    return std::ranges::any_of(servers_, [](const auto& server) { return server->calls_in_flight() > 0; });
  }

  void Fill() {
    for (const auto& server : servers_) {
      while (server->calls_in_flight() < kFillCallsMax && report_.failure.ok()) {
        const std::optional<ObjectWrite> write = traffic_.NextInitialWrite(net::Reactor::NowNs());
        if (!write) return;
        Send(*server, *write);
      }
    }
  }

  void Tick() {
    const std::uint64_t now = net::Reactor::NowNs();
    if (phase_ == Phase::kFilling && !HasCallsInFlight()) StartLoad(now);
    if (phase_ == Phase::kWarmingUp && now >= measure_ns_) {
      Check(usage_.Begin(options_.pids));
      phase_ = Phase::kMeasuring;
    }
    if (phase_ == Phase::kMeasuring) ExtendForRelist(now);
    if (phase_ == Phase::kWarmingUp || phase_ == Phase::kMeasuring) {
      SendDueWrites(now);
      RunPeriodicTasks(now);
    }
    if (now >= next_progress_ns_) {
      next_progress_ns_ = now + kProgressIntervalNs;
      for (const auto& server : servers_) server->RequestProgress();
    }
    if (phase_ == Phase::kMeasuring && now >= end_ns() && next_write_ns() >= end_ns()) EndMeasurement();
    if (phase_ == Phase::kDraining) Drain(now);
    if (phase_ == Phase::kMeasuring && options_.stop_early) StopIfMissed(now);
    timer_.expires_after(std::chrono::milliseconds(1));
    timer_.async_wait([this](const boost::system::error_code& error) {
      if (!error) Tick();
    });
  }

  void StartLoad(std::uint64_t now) {
    report_.fill_seconds = NsToSeconds(now - fill_start_ns_);
    for (const auto& server : servers_) {
      for (const ResourceKind kind : kResourceKinds) server->Watch(kind, revision_);
      for (std::size_t i = 0; i < mix_.idle_watches; ++i) server->WatchIdle(traffic_.IdlePrefix(i), revision_);
    }
    phase_ = Phase::kWarmingUp;
    start_ns_ = now;
    measure_ns_ = now + SecondsToNs(options_.warmup_seconds);
    next_compaction_ns_ = measure_ns_;
    compaction_revision_ = revision_;
  }

  std::uint64_t next_write_ns() const { return start_ns_ + traffic_.NextOffsetNs(); }
  std::uint64_t end_ns() const { return measure_ns_ + duration_ns_; }

  void SendDueWrites(std::uint64_t now) {
    while (next_write_ns() <= now && next_write_ns() < end_ns() && report_.failure.ok()) {
      if (now - next_write_ns() > kBacklogMaxNs)
        return Check(Status(StatusCode::kDeadlineExceeded, "the writes fell ten seconds behind their plan"));
      SimulatedApiServer& server = *servers_[sent_ % servers_.size()];
      if (server.calls_in_flight() >= kLoadCallsMax) return;
      const std::optional<ObjectWrite> write = traffic_.NextWrite(start_ns_);
      if (!write) return;
      ++sent_;
      if (write->kind == kClusterEvents && ++lease_events_ == kEventsPerLease) RenewLease(now);
      Send(server, *write);
      if (mix_.writes_per_read != 0 && sent_ % mix_.writes_per_read == 0) SendRead(server, *write);
    }
  }

  void RunPeriodicTasks(std::uint64_t now) {
    if (now >= next_lease_ns_) RenewLease(now);
    if (now >= next_compaction_ns_ && now < end_ns()) Compact();
    if (relist_ns_ == 0 && now >= measure_ns_ + planned_ns_ / 5 * 2) {
      relist_ns_ = now;
      servers_[kRelistingServer]->Relist(kPods, mix_.page_keys, [this](const SimulatedApiServer::ListResult& list) {
        list_ = list;
        checker_.SkipUpTo(kRelistingServer, kPods, list.revision);
      });
    }
  }

  Revision WatchedRevision() const {
    Revision lowest = revision_;
    for (const auto& server : servers_) lowest = std::min(lowest, server->watched_revision());
    return lowest;
  }

  // As the API server does, compacts up to the revision that was current one interval ago. If a watch or the list
  // is further behind, compaction stops at its revision, so that its events can still be checked.
  void Compact() {
    next_compaction_ns_ += (planned_ns_ + 2) / 3;
    const Revision revision = std::min(std::exchange(compaction_revision_, revision_), WatchedRevision());
    if (revision <= compacted_revision_) return;
    compacted_revision_ = revision;
    etcdserverpb::CompactionRequest request;
    request.set_revision(revision);
    servers_.back()->Call<etcdserverpb::CompactionResponse>(client::path::kCompact, request.SerializeAsString(),
                                                            [](const auto&) {});
  }

  // Events use the previous lease until the new one is granted.
  void RenewLease(std::uint64_t now) {
    lease_events_ = 0;
    next_lease_ns_ = now + kLeaseReuseNs;
    etcdserverpb::LeaseGrantRequest request;
    request.set_ttl(kEventTtlSeconds);
    servers_.back()->Call<etcdserverpb::LeaseGrantResponse>(client::path::kLeaseGrant, request.SerializeAsString(),
                                                            [this](const auto& granted) { lease_ = granted.id(); });
  }

  void Send(SimulatedApiServer& server, const ObjectWrite& write) {
    server.Call<etcdserverpb::TxnResponse>(client::path::kTxn, traffic_.Encode(write, lease_),
                                           [this, write](const auto& response) { OnWrite(write, response); });
  }

  // The read has the kind and the planned time of `beside`. Nobody reads single events.
  void SendRead(SimulatedApiServer& server, const ObjectWrite& beside) {
    const std::optional<ObjectRead> read = traffic_.NextRead(beside.kind == kClusterEvents ? kPods : beside.kind);
    if (!read) return;
    etcdserverpb::RangeRequest request;
    request.set_key(read->key);
    server.Call<etcdserverpb::RangeResponse>(
        client::path::kRange, request.SerializeAsString(),
        [this, read = *read, planned_ns = beside.planned_ns](const auto& response) {
          Check(traffic_.CheckRead(read, response));
          if (planned_ns >= measure_ns_) reads_.Record(planned_ns - measure_ns_, net::Reactor::NowNs() - planned_ns);
        });
  }

  void OnWrite(const ObjectWrite& write, const etcdserverpb::TxnResponse& response) {
    Check(traffic_.Finish(write, response));
    const Revision revision = response.header().revision();
    revision_ = std::max(revision_, revision);
    if (const ObjectChange& change = write.change; write.kind == kPods && !write.stale) {
      pod_changes_.emplace_back(revision,
                                ObjectFingerprint(change.key, revision, change.stamp) -
                                    ObjectFingerprint(change.key, change.previous_revision, change.previous_stamp));
    }
    if (phase_ == Phase::kFilling) return Fill();
    if (!write.stale) Check(checker_.Report(EventChecker::kWriter, write.kind, revision, write.change));
    if (write.planned_ns < measure_ns_) return;
    writes_.Record(write.planned_ns - measure_ns_, net::Reactor::NowNs() - write.planned_ns);
    if (!write.stale && write.change.stamp != 0) report_.value_bytes += KubernetesTraffic::ValueBytes(write.kind);
  }

  void OnEvent(std::size_t watcher, ResourceKind kind, Revision revision, const ObjectChange& change) {
    Check(checker_.Report(watcher, kind, revision, change));
    const std::uint64_t now = net::Reactor::NowNs();
    if (phase_ != Phase::kWarmingUp) ++report_.events;
    if (change.stamp < measure_ns_ || change.stamp > now) return;  // A deletion has no stamp.
    // An API server serves nobody until its cache has caught up, so that time is reported separately.
    if (watcher == kRelistingServer && kind == kPods && relist_ns_ != 0 && !report_.relist_seconds) {
      if (now - change.stamp >= BacklogTracker::kPromptNs) return;
      report_.relist_seconds = NsToSeconds(now - relist_ns_);
    }
    backlogs_.at(watcher * kResourceKinds.size() + kind).Record(change.stamp, now - change.stamp);
    lag_.Record(change.stamp - measure_ns_, now - change.stamp);
  }

  void EndMeasurement() {
    phase_ = Phase::kDraining;
    drain_ns_ = net::Reactor::NowNs();
    report_.seconds = NsToSeconds(drain_ns_ - measure_ns_);
    const Result<WindowUsage> usage = usage_.End();
    if (!usage.ok()) return Check(usage.status());
    static_cast<WindowUsage&>(report_) = *usage;
  }

  // Waits until every call has returned, and every watch has promised that it has delivered all events.
  void Drain(std::uint64_t now) {
    if (HasCallsInFlight() || WatchedRevision() < revision_) {
      if (now >= drain_ns_ + kDrainTimeoutNs)
        Check(Status(StatusCode::kDeadlineExceeded, "a call or a watch is 30 seconds behind the last write"));
      return;
    }
    if (checker_.incomplete() > 0)
      Check(
          Status::DataLoss("events were lost or invented at " + std::to_string(checker_.incomplete()) + " revisions"));
    std::uint64_t fingerprint = 0;
    for (const auto& [revision, difference] : pod_changes_) fingerprint += revision <= list_.revision ? difference : 0;
    if (relist_ns_ != 0 && fingerprint != list_.fingerprint)
      Check(Status::DataLoss("the list of pods differs from what was written"));
    context_.stop();
  }

  const KubernetesOptions& options_;
  const TrafficMix mix_ = options_.light_mix ? kLightMix : kApiServerMix;
  const std::uint64_t planned_ns_;
  std::uint64_t duration_ns_;  // Starts as planned_ns_, and grows while the list has not caught up.
  boost::asio::io_context context_{1};
  net::Reactor reactor_;
  boost::asio::steady_timer timer_;
  KubernetesTraffic traffic_;
  EventChecker checker_;
  LatencyObjective writes_{mix_.call_limit_ns};
  LatencyObjective reads_{mix_.call_limit_ns};
  LatencyObjective lag_{mix_.lag_limit_ns};
  // One for each watch. Watch lag counts from the write's planned time, so it also shows a backlog of writes.
  std::array<BacklogTracker, EventChecker::kWatchers * kResourceKinds.size()> backlogs_;
  UsageWindow usage_;
  KubernetesReport report_;
  SimulatedApiServer::ListResult list_;
  std::vector<std::pair<Revision, std::uint64_t>> pod_changes_;  // How each write changed the fingerprint of all pods.

  Phase phase_ = Phase::kFilling;
  std::size_t connected_ = 0;
  std::uint64_t sent_ = 0;
  Revision revision_ = 0;  // The highest that a write has returned.
  Revision compaction_revision_ = 0;
  Revision compacted_revision_ = 0;
  std::int64_t lease_ = 0;
  std::uint64_t lease_events_ = 0;

  std::uint64_t fill_start_ns_ = 0;
  std::uint64_t start_ns_ = 0;
  std::uint64_t measure_ns_ = 0;
  std::uint64_t relist_ns_ = 0;
  std::uint64_t drain_ns_ = 0;
  std::uint64_t next_lease_ns_ = 0;
  std::uint64_t next_progress_ns_ = 0;
  std::uint64_t next_compaction_ns_ = 0;

  std::vector<std::unique_ptr<SimulatedApiServer>> servers_;
};

}  // namespace

Result<KubernetesReport> RunKubernetesLoad(const KubernetesOptions& options) {
  return KubernetesRun(options).Run();
}

}  // namespace quorate::cli
