#include "load/lease_storm.h"

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <charconv>
#include <chrono>
#include <cmath>
#include <functional>
#include <string>
#include <utility>

#include "base/time_units.h"
#include "load/call_pump.h"
#include "load/latency_histogram.h"
#include "net/reactor.h"

namespace quorate::cli {
namespace {

using net::Reactor;

constexpr std::string_view kPrefix = "bench-lease/";
constexpr std::string_view kPrefixEnd = "bench-lease0";
constexpr std::string_view kCalmKey = "bench-calm";
constexpr std::uint64_t kPaceNs = 1'000'000;

std::size_t IndexOf(std::string_view key) {
  std::size_t index = 0;
  const auto [end, error] = std::from_chars(key.data() + kPrefix.size(), key.data() + key.size(), index);
  return error == std::errc() ? index : std::string_view::npos;
}

class LeaseStorm final : private net::ClientCallHandler {
 public:
  explicit LeaseStorm(const LeaseStormOptions& options)
      : options_(options),
        reactor_(context_),
        timer_(context_),
        pace_(context_),
        leases_(options.leases),
        watch_(reactor_, options.endpoints, 0, 5'000'000'000, [this] { OpenWatch(); }),
        preparer_(
            reactor_, options.endpoints, {.conns = 8, .inflight = 32, .timeout_ns = 60'000'000'000},
            [this](CallPump::Job* job) { return Prepare(job); },
            [this](const CallPump::Answer& answer) { OnPrepared(answer); }),
        writer_(
            reactor_, options.endpoints, {.conns = 1, .inflight = 2'000, .timeout_ns = 60'000'000'000},
            [this](CallPump::Job* job) { return NextPut(job); },
            [this](const CallPump::Answer& answer) { OnPut(answer); }) {}

  Result<LeaseStormReport> Run() {
    watch_.Connect();
    At(options_.after_seconds, [this] { BeginStorm(); });
    context_.run();
    ending_ = true;
    if (!failure_.ok()) return failure_;
    return std::move(report_);
  }

 private:
  struct Lease {
    std::int64_t id = 0;
    std::uint64_t earliest_ns = 0;
    std::uint64_t due_ns = 0;
  };

  // `seconds` after the beginning.
  void At(double seconds, std::function<void()> then) {
    timer_.expires_after(
        std::chrono::nanoseconds(begin_ns_ + static_cast<std::uint64_t>(seconds * kSecond) - Reactor::NowNs()));
    timer_.async_wait([then = std::move(then)](const boost::system::error_code& error) {
      if (!error) then();
    });
  }

  void Fail(Status status) {
    if (failure_.ok()) failure_ = std::move(status);
    context_.stop();
  }

  void OpenWatch() {
    if (watching_) return Fail(Status::Unavailable("the connection was lost"));
    watching_ = true;
    etcdserverpb::WatchRequest request;
    request.mutable_create_request()->set_key(std::string(kPrefix));
    request.mutable_create_request()->set_range_end(std::string(kPrefixEnd));
    request.mutable_create_request()->add_filters(etcdserverpb::WatchCreateRequest::NOPUT);
    // No more requests: that does not end the watch.
    watch_.Unary(client::path::kWatch, request.SerializeAsString(), this, 0);
  }

  void OnMessage(std::string_view message) override {
    if (!events_.ParseFromArray(message.data(), static_cast<int>(message.size()))) {
      return Fail(Status::DataLoss("a watch's reply cannot be read"));
    }
    if (events_.created()) return preparer_.Open();
    const std::uint64_t now = Reactor::NowNs();
    for (const mvccpb::Event& event : events_.events()) {
      const std::size_t index = IndexOf(event.kv().key());
      if (index >= leases_.size()) continue;  // of an earlier run
      const Lease& lease = leases_[index];
      if (now < lease.earliest_ns) ++report_.early;
      lateness_.Record(now - std::min(now, lease.due_ns));
      if (++report_.gone == leases_.size()) return End();
    }
  }
  void OnDone(const net::CallEnd& end) override {
    if (!ending_) Fail(end.status.ok() ? Status::Unavailable("the watch stream ended") : end.status);
  }

  // First a grant for each, then its key.
  bool Prepare(CallPump::Job* job) {
    if (asked_ == 2 * leases_.size() || (asked_ == leases_.size() && prepared_ < asked_)) return false;
    job->tag = asked_++;
    const std::size_t index = job->tag % leases_.size();
    if (job->tag < leases_.size()) {
      const double left = options_.after_seconds - static_cast<double>(Reactor::NowNs() - begin_ns_) / kSecond;
      if (left < 1) {
        Fail(
            Status(StatusCode::kDeadlineExceeded, "only " + std::to_string(job->tag) + " leases were granted in time"));
        return false;
      }
      etcdserverpb::LeaseGrantRequest grant;
      grant.set_ttl(static_cast<std::int64_t>(std::ceil(left)));
      leases_[index].earliest_ns = Reactor::NowNs() + static_cast<std::uint64_t>(grant.ttl()) * 1'000'000'000;
      job->path = client::path::kLeaseGrant;
      job->request = grant.SerializeAsString();
    } else {
      etcdserverpb::PutRequest put;
      put.set_key(std::string(kPrefix) + std::to_string(index));
      put.set_lease(leases_[index].id);
      job->path = client::path::kPut;
      job->request = put.SerializeAsString();
    }
    return true;
  }

  void OnPrepared(const CallPump::Answer& answer) {
    if (!answer.status.ok()) return Fail(answer.status);
    Lease& lease = leases_[answer.tag % leases_.size()];
    if (answer.tag < leases_.size()) {
      etcdserverpb::LeaseGrantResponse granted;
      if (!granted.ParseFromArray(answer.message.data(), static_cast<int>(answer.message.size())) ||
          granted.id() == 0) {
        return Fail(Status::DataLoss("a grant's answer cannot be read"));
      }
      lease.id = granted.id();
      lease.due_ns = Reactor::NowNs() + static_cast<std::uint64_t>(granted.ttl()) * 1'000'000'000;
    }
    if (++prepared_ == leases_.size()) preparer_.Wake();
    if (prepared_ < 2 * leases_.size()) return;
    report_.grant_seconds = static_cast<double>(Reactor::NowNs() - begin_ns_) / kSecond;
    const double calm_at = options_.after_seconds - options_.calm_seconds;
    if (report_.grant_seconds > calm_at) {
      return Fail(Status(StatusCode::kDeadlineExceeded, "the leases were ready too late: give them more time"));
    }
    At(calm_at, [this] {
      first_put_ns_ = Reactor::NowNs();
      writer_.Open();
      Pace();
      At(options_.after_seconds, [this] { BeginStorm(); });
    });
  }

  void Pace() {
    writer_.Wake();
    pace_.expires_after(std::chrono::nanoseconds(kPaceNs));
    pace_.async_wait([this](const boost::system::error_code& error) {
      if (!error) Pace();
    });
  }

  std::uint64_t PutDue(std::uint64_t put) const {
    return first_put_ns_ + static_cast<std::uint64_t>(static_cast<double>(put) * kSecond / options_.rate);
  }

  bool NextPut(CallPump::Job* job) {
    if (PutDue(puts_) > Reactor::NowNs()) return false;
    etcdserverpb::PutRequest put;
    put.set_key(std::string(kCalmKey));
    put.set_value(std::string(100, '.'));
    job->tag = puts_++;
    job->path = client::path::kPut;
    job->request = put.SerializeAsString();
    return true;
  }

  // Late from when it was due: a server that stands still delays all that come meanwhile.
  void OnPut(const CallPump::Answer& answer) {
    if (!answer.status.ok()) {
      ++report_.put_errors;
      return;
    }
    const std::uint64_t due = PutDue(answer.tag);
    (storm_ns_ != 0 && Reactor::NowNs() >= storm_ns_ ? storm_puts_ : calm_puts_).Record(Reactor::NowNs() - due);
  }

  void BeginStorm() {
    if (first_put_ns_ == 0) {
      return Fail(Status(StatusCode::kDeadlineExceeded, "the leases were not ready in time"));
    }
    storm_ns_ = Reactor::NowNs();
    if (Status begun = usage_.Begin(options_.pids); !begun.ok()) return Fail(std::move(begun));
    At(options_.after_seconds + options_.patience_seconds, [this] {
      Fail(Status(StatusCode::kDeadlineExceeded, "only " + std::to_string(report_.gone) + " of " +
                                                     std::to_string(leases_.size()) + " leases have ended"));
    });
  }

  void End() {
    const Result<WindowUsage> usage = usage_.End();
    if (!usage.ok()) return Fail(usage.status());
    static_cast<WindowUsage&>(report_) = *usage;
    report_.seconds = static_cast<double>(Reactor::NowNs() - storm_ns_) / kSecond;
    report_.late_p50_ns = lateness_.Percentile(0.5);
    report_.late_max_ns = lateness_.max();
    report_.calm_puts = calm_puts_.count();
    report_.calm_p99_ns = calm_puts_.Percentile(0.99);
    report_.storm_puts = storm_puts_.count();
    report_.storm_p99_ns = storm_puts_.Percentile(0.99);
    context_.stop();
  }

  const LeaseStormOptions& options_;
  const std::uint64_t begin_ns_ = Reactor::NowNs();
  boost::asio::io_context context_{1};
  Reactor reactor_;
  boost::asio::steady_timer timer_;
  boost::asio::steady_timer pace_;
  std::vector<Lease> leases_;
  std::size_t asked_ = 0;
  std::size_t prepared_ = 0;
  std::uint64_t puts_ = 0;
  std::uint64_t first_put_ns_ = 0;
  std::uint64_t storm_ns_ = 0;  // when the first lease was to end
  bool watching_ = false;
  bool ending_ = false;
  UsageWindow usage_;
  LatencyHistogram lateness_;
  LatencyHistogram calm_puts_;
  LatencyHistogram storm_puts_;
  LeaseStormReport report_;
  Status failure_;
  etcdserverpb::WatchResponse events_;
  ServerLink watch_;
  CallPump preparer_;
  CallPump writer_;
};

}  // namespace

Result<LeaseStormReport> RunLeaseStorm(const LeaseStormOptions& options) {
  return LeaseStorm(options).Run();
}

}  // namespace quorate::cli
