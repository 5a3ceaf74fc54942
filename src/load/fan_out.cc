#include "load/fan_out.h"

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <functional>
#include <memory>
#include <utility>

#include "base/time_units.h"
#include "load/call_pump.h"
#include "load/latency_histogram.h"
#include "load/load.h"
#include "load/stamp.h"
#include "net/reactor.h"

namespace quorate::cli {
namespace {

using net::Reactor;

constexpr std::size_t kOpeningAtOnce = 256;  // connections on their way: a listener's queue is finite
constexpr std::uint64_t kPaceNs = 1'000'000;

class FanOutRun {
 public:
  explicit FanOutRun(const FanOutOptions& options)
      : options_(options),
        reactor_(context_),
        timer_(context_),
        pace_(context_),
        writer_(
            reactor_, options.endpoints, {.conns = options.writers, .inflight = options.inflight},
            [this](CallPump::Job* job) { return NextPut(job); },
            [this](const CallPump::Answer& answer) { OnPut(answer); }) {}

  Result<FanOutReport> Run() {
    for (std::uint64_t i = 0; i < options_.keys; ++i) keys_.push_back(LoadKey(i, options_.key_bytes));
    versions_.resize(options_.watches);
    const std::uint64_t conns = options_.conns > 0 ? static_cast<std::uint64_t>(options_.conns) : options_.watches;
    for (std::uint64_t i = 0; i < conns; ++i) connections_.push_back(std::make_unique<Connection>(*this, i, conns));
    for (std::size_t i = 0; i < std::min(conns, kOpeningAtOnce); ++i) OpenNext();
    After(options_.patience_seconds, [this] {
      Fail(Status(StatusCode::kDeadlineExceeded,
                  std::to_string(created_) + " of " + std::to_string(options_.watches) + " watches were made in time"));
    });
    context_.run();
    ending_ = true;
    connections_.clear();
    if (!failure_.ok()) return failure_;
    return std::move(report_);
  }

 private:
  // One connection with one stream for its watches: every conns-th from `number` on. Its watch ids count from 0.
  struct Connection final : net::ClientCallHandler {
    Connection(FanOutRun& owner, std::uint64_t connection, std::uint64_t of)
        : run(owner),
          number(connection),
          conns(of),
          channel(owner.reactor_, {}, [this](auto state, const Status& why) { OnState(state, why); }) {}
    void Open() {
      const client::Endpoint& to = run.options_.endpoints[number % run.options_.endpoints.size()];
      channel.Connect(to.host, to.port, to.tls, to.space, to.token);
    }
    void OnState(net::ChannelState state, const Status& why) {
      if (run.ending_) return;
      if (state == net::ChannelState::kClosed) return run.Fail(why);
      if (state != net::ChannelState::kReady) return;
      call = channel.Start(client::path::kWatch, this, 0);
      CreateWatches();
      run.OpenNext();
    }
    void CreateWatches() {
      etcdserverpb::WatchRequest request;
      for (std::uint64_t watch = number; watch < run.options_.watches; watch += conns) {
        request.mutable_create_request()->set_key(run.KeyOf(watch));
        call->Send(request.SerializeAsString());
      }
    }
    void OnMessage(std::string_view message) override { run.OnWatchMessage(*this, message); }
    void OnDone(const net::CallEnd& end) override {
      if (!run.ending_) run.Fail(end.status.ok() ? Status::Unavailable("the watch stream ended") : end.status);
    }

    FanOutRun& run;
    const std::uint64_t number;
    const std::uint64_t conns;
    net::ClientCall* call = nullptr;
    net::GrpcChannel channel;
  };

  const std::string& KeyOf(std::uint64_t watch) const { return keys_[watch % keys_.size()]; }

  void OpenNext() {
    if (opened_ < connections_.size()) connections_[opened_++]->Open();
  }

  void After(double seconds, std::function<void()> then) {
    timer_.expires_after(std::chrono::nanoseconds(SecondsToNs(seconds)));
    timer_.async_wait([then = std::move(then)](const boost::system::error_code& error) {
      if (!error) then();
    });
  }

  void Fail(Status status) {
    if (failure_.ok()) failure_ = std::move(status);
    context_.stop();
  }

  void OnWatchMessage(const Connection& connection, std::string_view message) {
    if (!answer_.ParseFromArray(message.data(), static_cast<int>(message.size())))
      return Wrong("a reply cannot be read");
    if (answer_.canceled()) return Fail(Status::Unavailable("a watch was canceled: " + answer_.cancel_reason()));
    if (answer_.created()) {
      if (++created_ == options_.watches) BeginPuts();
      return;
    }
    const std::uint64_t watch = connection.number + static_cast<std::uint64_t>(answer_.watch_id()) * connection.conns;
    if (watch >= versions_.size()) return Wrong("an unknown watch");
    const std::uint64_t now = Reactor::NowNs();
    if (measuring_) ++report_.messages;
    for (const mvccpb::Event& event : answer_.events()) OnEvent(watch, event.kv(), now);
  }

  void OnEvent(std::uint64_t watch, const mvccpb::KeyValue& kv, std::uint64_t now) {
    std::int64_t& version = versions_[watch];
    if (kv.key() != KeyOf(watch)) return Wrong("an event of another key");
    if (version != 0 && kv.version() != version + 1) Wrong("a version is missing or out of order");
    version = kv.version();
    if (!measuring_) return;
    ++report_.events;
    deliveries_.Record(now - std::min(now, StampOf(kv.value())));
  }

  void Wrong(const std::string& what) {
    ++report_.wrong;
    ++report_.errors[what];
  }

  void BeginPuts() {
    if (const Result<ProcessUsage> idle = UsageOf(options_.pids); idle.ok()) {
      report_.idle_resident_bytes = idle->resident_bytes;
    }
    first_put_ns_ = Reactor::NowNs();
    writer_.Open();
    if (options_.rate > 0) Pace();
    After(options_.warmup_seconds, [this] {
      if (Status begun = usage_.Begin(options_.pids); !begun.ok()) return Fail(std::move(begun));
      measuring_ = true;
      begin_ns_ = Reactor::NowNs();
      After(options_.seconds, [this] { End(); });
    });
  }

  void Pace() {
    writer_.Wake();
    pace_.expires_after(std::chrono::nanoseconds(kPaceNs));
    pace_.async_wait([this](const boost::system::error_code& error) {
      if (!error) Pace();
    });
  }

  bool NextPut(CallPump::Job* job) {
    const std::uint64_t now = Reactor::NowNs();
    if (options_.rate > 0 &&
        static_cast<double>(puts_sent_) >= options_.rate * static_cast<double>(now - first_put_ns_) / 1e9) {
      return false;
    }
    put_.set_key(keys_[puts_sent_++ % keys_.size()]);
    put_.set_value(StampedValue(now, options_.value_bytes));
    job->path = client::path::kPut;
    job->request = put_.SerializeAsString();
    return true;
  }

  void OnPut(const CallPump::Answer& answer) {
    if (!answer.status.ok()) {
      ++report_.errors[ErrorKind(answer.status)];
    } else if (measuring_) {
      puts_.Record(Reactor::NowNs() - answer.sent_ns);
    }
  }

  void End() {
    const Result<WindowUsage> usage = usage_.End();
    if (!usage.ok()) return Fail(usage.status());
    static_cast<WindowUsage&>(report_) = *usage;
    report_.seconds = static_cast<double>(Reactor::NowNs() - begin_ns_) / 1e9;
    report_.puts = puts_.count();
    report_.put_p50_ns = puts_.Percentile(0.5);
    report_.put_p99_ns = puts_.Percentile(0.99);
    report_.delivery_p50_ns = deliveries_.Percentile(0.5);
    report_.delivery_p99_ns = deliveries_.Percentile(0.99);
    context_.stop();
  }

  const FanOutOptions& options_;
  boost::asio::io_context context_{1};
  Reactor reactor_;
  boost::asio::steady_timer timer_;
  boost::asio::steady_timer pace_;
  std::vector<std::string> keys_;
  std::vector<std::int64_t> versions_;  // of each watch: its key's, in the last event
  std::vector<std::unique_ptr<Connection>> connections_;
  std::size_t opened_ = 0;
  std::uint64_t created_ = 0;
  std::uint64_t puts_sent_ = 0;
  std::uint64_t first_put_ns_ = 0;
  bool measuring_ = false;
  bool ending_ = false;
  std::uint64_t begin_ns_ = 0;
  UsageWindow usage_;
  LatencyHistogram deliveries_;
  LatencyHistogram puts_;
  FanOutReport report_;
  Status failure_;
  etcdserverpb::WatchResponse answer_;  // these two are used again and again, so that a message costs no allocation
  etcdserverpb::PutRequest put_;
  CallPump writer_;
};

}  // namespace

Result<FanOutReport> RunFanOut(const FanOutOptions& options) {
  return FanOutRun(options).Run();
}

}  // namespace quorate::cli
