#include "load/lock_load.h"

#include <algorithm>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <deque>
#include <random>
#include <string>

#include "base/time_units.h"
#include "etcd/v3lock.pb.h"
#include "load/latency_histogram.h"
#include "load/server_link.h"
#include "quorate/locks.pb.h"

namespace quorate::cli {
namespace {

constexpr std::uint64_t kLockConnectTimeoutNs = 2 * kSecond;
constexpr std::uint64_t kLockStallTimeoutNs = kMinute;
constexpr double kLockRetryDelaySeconds = 0.02;
constexpr double kLeaseMarginSeconds = 3600;
// If waiting acquires filled a member's limit of calls per connection, no release could get through.
constexpr std::size_t kClientsPerConnMax = 4'000;

// State shared by all clients.
struct LockLoadContext {
  struct LockState {
    int holders = 0;
    std::int64_t token = 0;
  };
  explicit LockLoadContext(const LockLoadOptions& load_options) : options(load_options), locks(load_options.locks) {}

  const LockLoadOptions& options;
  boost::asio::io_context io_context{1};
  net::Reactor reactor{io_context};
  std::mt19937 random{std::random_device()()};
  // Specific to this run, because a run that was killed leaves its locks held.
  const std::string prefix = "bench/locks/" + std::to_string(random()) + "/";
  std::vector<LockState> locks;
  std::size_t leases = 0;
  bool measuring = false;
  bool stopping = false;
  std::uint64_t last_progress_ns = net::Reactor::NowNs();
  Status failure;
  LatencyHistogram wait_times;
  LockLoadReport report;
};

class Contender final : public net::ClientCallHandler {
 public:
  explicit Contender(LockLoadContext& load) : load_(load), timer_(load.io_context) {}

  void Start(ServerLink* link) {
    link_ = link;
    etcdserverpb::LeaseGrantRequest request;
    request.set_ttl(
        static_cast<std::int64_t>(load_.options.warmup_seconds + load_.options.seconds + kLeaseMarginSeconds));
    CallWithRetry(client::path::kLeaseGrant, request, &Contender::OnLeaseGranted);
  }

 private:
  using Continuation = void (Contender::*)();

  void OnLeaseGranted() {
    lease_ = ParseResponse<etcdserverpb::LeaseGrantResponse>().id();
    ++load_.leases;
    Acquire();
  }

  void Acquire() {
    if (load_.stopping) return RevokeLease();
    lock_index_ = load_.random() % load_.locks.size();
    acquire_start_ns_ = net::Reactor::NowNs();
    if (load_.options.v3lock) {
      v3lockpb::LockRequest request;
      request.set_name(name());
      request.set_lease(lease_);
      return CallWithRetry("/v3lockpb.Lock/Lock", request, &Contender::OnLockGranted);
    }
    v1::AcquireRequest request;
    request.set_name(name());
    request.set_session(lease_);
    request.set_call(++call_id_);
    CallWithRetry(client::path::kLocksAcquire, request, &Contender::OnLockGranted);
  }

  void OnLockGranted() {
    LockLoadContext::LockState& lock = load_.locks[lock_index_];
    if (++lock.holders > 1) ++load_.report.exclusion_violations;
    if (!load_.options.v3lock) {
      const auto response = ParseResponse<v1::TicketResponse>();
      ticket_ = response.ticket().ticket();
      if (response.ticket().token() <= lock.token) ++load_.report.stale_tokens;
      lock.token = response.ticket().token();
    }
    if (load_.measuring) load_.wait_times.Record(load_.last_progress_ns - acquire_start_ns_);
    if (load_.options.hold_seconds == 0 || load_.stopping) return Release();
    RunAfter(load_.options.hold_seconds, &Contender::Release);
  }

  void Release() {
    --load_.locks[lock_index_].holders;
    if (load_.options.v3lock) {
      v3lockpb::UnlockRequest request;
      request.set_key(ParseResponse<v3lockpb::LockResponse>().key());
      return CallWithRetry("/v3lockpb.Lock/Unlock", request, &Contender::Acquire);
    }
    v1::TicketRequest request;
    request.set_name(name());
    request.set_session(lease_);
    request.set_ticket(ticket_);
    CallWithRetry(client::path::kLocksRelease, request, &Contender::Acquire);
  }

  void RevokeLease() {
    etcdserverpb::LeaseRevokeRequest request;
    request.set_id(lease_);
    CallWithRetry(client::path::kLeaseRevoke, request, &Contender::OnLeaseRevoked);
  }
  void OnLeaseRevoked() { --load_.leases; }

  // Sends the request, retries after transient errors, and calls `next` on success.
  void CallWithRetry(std::string_view path, const google::protobuf::MessageLite& request, Continuation next) {
    path_ = path;
    request_ = request.SerializeAsString();
    next_ = next;
    Send();
  }
  void Send() {
    if (link_->Unary(path_, request_, this, 0) == nullptr) RunAfter(kLockRetryDelaySeconds, &Contender::Send);
  }
  void OnMessage(std::string_view message) override { response_ = message; }
  void OnDone(const net::CallEnd& end) override {
    const StatusCode code = end.status.code();
    if (end.status.ok() || (code == StatusCode::kNotFound && next_ == &Contender::OnLeaseRevoked)) {
      load_.last_progress_ns = net::Reactor::NowNs();
      return (this->*next_)();
    }
    ++load_.report.errors[end.status.message()];
    // etcd's lock service returns UNKNOWN when the leader changes.
    if (code == StatusCode::kUnavailable || code == StatusCode::kUnknown || code == StatusCode::kResourceExhausted) {
      return RunAfter(kLockRetryDelaySeconds, &Contender::Send);
    }
    load_.failure = end.status;
  }
  void RunAfter(double seconds, Continuation next) {
    timer_.expires_after(std::chrono::nanoseconds(SecondsToNs(seconds)));
    timer_.async_wait([this, next](const boost::system::error_code& error) {
      if (!error) (this->*next)();
    });
  }
  template <class Response>
  Response ParseResponse() {
    Response response;
    if (!response.ParseFromString(response_)) load_.failure = Status::Internal("cannot parse a response");
    return response;
  }
  std::string name() const { return load_.prefix + std::to_string(lock_index_); }

  LockLoadContext& load_;
  ServerLink* link_ = nullptr;
  boost::asio::steady_timer timer_;
  std::int64_t lease_ = 0;
  std::uint64_t call_id_ = 0;
  std::size_t lock_index_ = 0;
  std::uint64_t ticket_ = 0;
  std::uint64_t acquire_start_ns_ = 0;
  std::string_view path_;
  std::string request_;
  std::string response_;
  Continuation next_ = nullptr;
};

template <class Predicate>
Status ContendUntil(LockLoadContext& load, Predicate done) {
  while (load.failure.ok() && !done()) {
    if (net::Reactor::NowNs() > load.last_progress_ns + kLockStallTimeoutNs) {
      return Status::Unavailable("no call has succeeded for a minute");
    }
    load.io_context.run_for(std::chrono::milliseconds(10));
  }
  return load.failure;
}

Status ContendFor(LockLoadContext& load, double seconds) {
  return ContendUntil(load,
                      [end = net::Reactor::NowNs() + SecondsToNs(seconds)] { return net::Reactor::NowNs() >= end; });
}

}  // namespace

Result<LockLoadReport> RunLockLoad(const LockLoadOptions& options) {
  if (options.clients > options.conns * kClientsPerConnMax) {
    return Status::InvalidArgument("too many --clients for this number of connections: increase --conns");
  }
  LockLoadContext load(options);
  const auto work = boost::asio::make_work_guard(load.io_context);
  std::deque<Contender> clients;  // Must outlive the calls in flight on `links`.
  std::deque<ServerLink> links;
  for (std::size_t i = 0; i < std::min(options.conns, options.clients); ++i) {
    links.emplace_back(load.reactor, options.endpoints, i, kLockConnectTimeoutNs, [] {}).Connect();
  }
  const std::uint64_t deadline_ns = net::Reactor::NowNs() + kLockConnectTimeoutNs * (options.endpoints.size() + 1);
  RETURN_IF_ERROR(ContendUntil(load, [&] { return links[0].usable() || net::Reactor::NowNs() > deadline_ns; }));
  if (!links[0].usable() && !links[0].last_error().ok()) return links[0].last_error();
  for (std::size_t i = 0; i < options.clients; ++i) clients.emplace_back(load).Start(&links[i % links.size()]);
  RETURN_IF_ERROR(ContendUntil(load, [&] { return load.leases == options.clients; }));
  RETURN_IF_ERROR(ContendFor(load, options.warmup_seconds));

  UsageWindow window;
  RETURN_IF_ERROR(window.Begin(options.pids));
  const std::uint64_t start_ns = net::Reactor::NowNs();
  load.measuring = true;
  RETURN_IF_ERROR(ContendFor(load, options.seconds));
  load.measuring = false;
  LockLoadReport& report = load.report;
  report.seconds = NsToSeconds(net::Reactor::NowNs() - start_ns);
  const Result<WindowUsage> usage = window.End();

  // Let every client finish its current acquire. If the server has lost a waiter, this times out.
  load.stopping = true;
  RETURN_IF_ERROR(ContendUntil(load, [&] { return load.leases == 0; }));
  if (!usage.ok()) return usage.status();
  static_cast<WindowUsage&>(report) = *usage;
  report.grants = load.wait_times.count();
  report.p50_ns = load.wait_times.Percentile(0.5);
  report.p99_ns = load.wait_times.Percentile(0.99);
  return report;
}

}  // namespace quorate::cli
