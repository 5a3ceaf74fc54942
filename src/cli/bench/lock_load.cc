#include "cli/bench/lock_load.h"

#include <algorithm>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <deque>
#include <random>
#include <string>

#include "cli/bench/latency_histogram.h"
#include "cli/bench/server_link.h"
#include "etcd/v3lock.pb.h"
#include "quorate/locks.pb.h"

namespace quorate::cli {
namespace {

constexpr std::uint64_t kLockConnectNs = 2'000'000'000;
constexpr std::uint64_t kLockStallNs = 60'000'000'000;
constexpr double kRepeatAfterSeconds = 0.02;
constexpr double kLeaseSpareSeconds = 3600;
constexpr std::size_t kClientsPerConnMax = 4'000;  // beyond a member's calls on a connection, no release gets through

std::uint64_t InNs(double seconds) {
  return static_cast<std::uint64_t>(seconds * 1e9);
}

// What all clients share.
struct LockArena {
  struct Seen {
    int holders = 0;
    std::int64_t token = 0;
  };
  explicit LockArena(const LockLoadOptions& given) : options(given), locks(given.locks) {}

  const LockLoadOptions& options;
  boost::asio::io_context context{1};
  net::Reactor reactor{context};
  std::mt19937 random{std::random_device()()};
  // Of this run alone: one that was killed leaves its locks held.
  const std::string prefix = "bench/locks/" + std::to_string(random()) + "/";
  std::vector<Seen> locks;
  std::size_t leases = 0;
  bool measuring = false;
  bool ending = false;
  std::uint64_t progress_ns = net::Reactor::NowNs();
  Status failure;
  LatencyHistogram waits;
  LockLoadReport report;
};

class Contender final : public net::ClientCallHandler {
 public:
  explicit Contender(LockArena& arena) : arena_(arena), timer_(arena.context) {}

  void Begin(ServerLink* link) {
    link_ = link;
    etcdserverpb::LeaseGrantRequest request;
    request.set_ttl(
        static_cast<std::int64_t>(arena_.options.warmup_seconds + arena_.options.seconds + kLeaseSpareSeconds));
    CallWithRetry(client::path::kLeaseGrant, request, &Contender::OnLease);
  }

 private:
  using Then = void (Contender::*)();

  void OnLease() {
    lease_ = ParseResponse<etcdserverpb::LeaseGrantResponse>().id();
    ++arena_.leases;
    Acquire();
  }

  void Acquire() {
    if (arena_.ending) return Leave();
    lock_ = arena_.random() % arena_.locks.size();
    acquire_start_ns_ = net::Reactor::NowNs();
    if (arena_.options.v3lock) {
      v3lockpb::LockRequest request;
      request.set_name(name());
      request.set_lease(lease_);
      return CallWithRetry("/v3lockpb.Lock/Lock", request, &Contender::OnGrant);
    }
    v1::AcquireRequest request;
    request.set_name(name());
    request.set_session(lease_);
    request.set_call(++call_);
    CallWithRetry(client::path::kLocksAcquire, request, &Contender::OnGrant);
  }

  void OnGrant() {
    LockArena::Seen& lock = arena_.locks[lock_];
    if (++lock.holders > 1) ++arena_.report.two_holders;
    if (!arena_.options.v3lock) {
      const auto response = ParseResponse<v1::TicketResponse>();
      ticket_ = response.ticket().ticket();
      if (response.ticket().token() <= lock.token) ++arena_.report.old_tokens;
      lock.token = response.ticket().token();
    }
    if (arena_.measuring) arena_.waits.Record(arena_.progress_ns - acquire_start_ns_);
    if (arena_.options.hold_seconds == 0 || arena_.ending) return Release();
    After(arena_.options.hold_seconds, &Contender::Release);
  }

  void Release() {
    --arena_.locks[lock_].holders;
    if (arena_.options.v3lock) {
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

  void Leave() {
    etcdserverpb::LeaseRevokeRequest request;
    request.set_id(lease_);
    CallWithRetry(client::path::kLeaseRevoke, request, &Contender::OnLeft);
  }
  void OnLeft() { --arena_.leases; }

  // Until some member answers it.
  void CallWithRetry(std::string_view path, const google::protobuf::MessageLite& request, Then then) {
    path_ = path;
    request_ = request.SerializeAsString();
    then_ = then;
    Send();
  }
  void Send() {
    if (link_->Unary(path_, request_, this, 0) == nullptr) After(kRepeatAfterSeconds, &Contender::Send);
  }
  void OnMessage(std::string_view message) override { response_ = message; }
  void OnDone(const net::CallEnd& end) override {
    const StatusCode code = end.status.code();
    if (end.status.ok() || (code == StatusCode::kNotFound && then_ == &Contender::OnLeft)) {
      arena_.progress_ns = net::Reactor::NowNs();
      return (this->*then_)();
    }
    ++arena_.report.errors[end.status.message()];
    // etcd's lock service says UNKNOWN of a change of leader.
    if (code == StatusCode::kUnavailable || code == StatusCode::kUnknown || code == StatusCode::kResourceExhausted) {
      return After(kRepeatAfterSeconds, &Contender::Send);
    }
    arena_.failure = end.status;
  }
  void After(double seconds, Then then) {
    timer_.expires_after(std::chrono::nanoseconds(InNs(seconds)));
    timer_.async_wait([this, then](const boost::system::error_code& error) {
      if (!error) (this->*then)();
    });
  }
  template <class Response>
  Response ParseResponse() {
    Response response;
    if (!response.ParseFromString(response_)) arena_.failure = Status::Internal("an answer cannot be read");
    return response;
  }
  std::string name() const { return arena_.prefix + std::to_string(lock_); }

  LockArena& arena_;
  ServerLink* link_ = nullptr;
  boost::asio::steady_timer timer_;
  std::int64_t lease_ = 0;
  std::uint64_t call_ = 0;
  std::size_t lock_ = 0;
  std::uint64_t ticket_ = 0;
  std::uint64_t acquire_start_ns_ = 0;
  std::string_view path_;
  std::string request_;
  std::string response_;
  Then then_ = nullptr;
};

template <class Reached>
Status ContendUntil(LockArena& arena, Reached reached) {
  while (arena.failure.ok() && !reached()) {
    if (net::Reactor::NowNs() > arena.progress_ns + kLockStallNs) {
      return Status::Unavailable("no call has succeeded for a minute");
    }
    arena.context.run_for(std::chrono::milliseconds(10));
  }
  return arena.failure;
}

Status ContendFor(LockArena& arena, double seconds) {
  return ContendUntil(arena, [end = net::Reactor::NowNs() + InNs(seconds)] { return net::Reactor::NowNs() >= end; });
}

}  // namespace

Result<LockLoadReport> RunLockLoad(const LockLoadOptions& options) {
  if (options.clients > options.conns * kClientsPerConnMax) {
    return Status::InvalidArgument("so many --clients need more --conns");
  }
  LockArena arena(options);
  const auto work = boost::asio::make_work_guard(arena.context);
  std::deque<Contender> clients;  // outlive the links' calls
  std::deque<ServerLink> links;
  for (std::size_t i = 0; i < std::min(options.conns, options.clients); ++i) {
    links.emplace_back(arena.reactor, options.endpoints, i, kLockConnectNs, [] {}).Open();
  }
  const std::uint64_t limit = net::Reactor::NowNs() + kLockConnectNs * (options.endpoints.size() + 1);
  RETURN_IF_ERROR(ContendUntil(arena, [&] { return links[0].ready() || net::Reactor::NowNs() > limit; }));
  if (!links[0].ready() && !links[0].last_failure().ok()) return links[0].last_failure();
  for (std::size_t i = 0; i < options.clients; ++i) clients.emplace_back(arena).Begin(&links[i % links.size()]);
  RETURN_IF_ERROR(ContendUntil(arena, [&] { return arena.leases == options.clients; }));
  RETURN_IF_ERROR(ContendFor(arena, options.warmup_seconds));

  UsageWindow window;
  RETURN_IF_ERROR(window.Begin(options.pids));
  const std::uint64_t begun = net::Reactor::NowNs();
  arena.measuring = true;
  RETURN_IF_ERROR(ContendFor(arena, options.seconds));
  arena.measuring = false;
  LockLoadReport& report = arena.report;
  report.seconds = static_cast<double>(net::Reactor::NowNs() - begun) / 1e9;
  const Result<WindowUsage> usage = window.End();

  // Each is served once more: a waiter whom the server has forgotten shows here.
  arena.ending = true;
  RETURN_IF_ERROR(ContendUntil(arena, [&] { return arena.leases == 0; }));
  if (!usage.ok()) return usage.status();
  static_cast<WindowUsage&>(report) = *usage;
  report.grants = arena.waits.count();
  report.p50_ns = arena.waits.Percentile(0.5);
  report.p99_ns = arena.waits.Percentile(0.99);
  return report;
}

}  // namespace quorate::cli
