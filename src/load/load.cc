#include "load/load.h"

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "base/time_units.h"
#include "load/cas_keys.h"
#include "load/fill.h"
#include "load/latency_histogram.h"
#include "load/report.h"
#include "load/server_link.h"
#include "net/reactor.h"

namespace quorate::cli {
namespace {

using net::Reactor;

constexpr std::uint64_t kPauseAfterErrorNs = 10'000'000;
constexpr std::uint64_t kConnectTimeoutNs = 2'000'000'000;
constexpr std::uint64_t kPatienceNs = 60'000'000'000;  // without a single new key, before the load begins
constexpr std::uint64_t kReachNs = 5'000'000'000;      // for the first member to be reached
constexpr std::size_t kNoiseOffsets = 16 << 20;

// SplitMix64: which keys are used need not surprise anybody, only spread.
std::uint64_t NextRandom(std::uint64_t* state) {
  std::uint64_t mixed = *state += 0x9e3779b97f4a7c15;
  mixed = (mixed ^ mixed >> 30) * 0xbf58476d1ce4e5b9;
  mixed = (mixed ^ mixed >> 27) * 0x94d049bb133111eb;
  return mixed ^ mixed >> 31;
}

// Holds a watch that never gets an event, as most real clients do beside their other calls.
class IdleWatch final : public net::ClientCallHandler {
 public:
  void Open(ServerLink& link) {
    etcdserverpb::WatchRequest request;
    request.mutable_create_request()->set_key("bench-idle");
    if (link.Stream(client::path::kWatch, request.SerializeAsString(), this) != nullptr) ++open_calls_;
  }
  void OnMessage(std::string_view) override {}
  void OnDone(const net::CallEnd&) override { --open_calls_; }
  bool is_open() const { return open_calls_ > 0; }

 private:
  int open_calls_ = 0;  // The connection to a member that is stopping may overlap with the next.
};

// Sends compactions without waiting for them, as Kubernetes does, and counts those that fail.
class Compactions final : public net::ClientCallHandler {
 public:
  explicit Compactions(std::map<std::string, std::uint64_t>& errors) : errors_(errors) {}

  void Send(ServerLink& link, std::int64_t revision) {
    etcdserverpb::CompactionRequest request;
    request.set_revision(revision);
    if (link.Unary(client::path::kCompact, request.SerializeAsString(), this, kPatienceNs) == nullptr)
      ++errors_["a compaction was not sent"];
  }
  void OnMessage(std::string_view) override {}
  void OnDone(const net::CallEnd& end) override {
    if (!end.status.ok()) ++errors_["compaction: " + ErrorKind(end.status)];
  }

 private:
  std::map<std::string, std::uint64_t>& errors_;
};

class LoadRun {
 public:
  explicit LoadRun(const LoadOptions& options) : options_(options), reactor_(context_), timer_(context_) {}

  Result<LoadReport> Run() {
    if (options_.kind == LoadKind::kCompareAndPut) {
      const auto in_flight = static_cast<std::uint64_t>(options_.conns) * static_cast<std::uint64_t>(options_.inflight);
      if (options_.keys < in_flight) {
        return Status::InvalidArgument("--keys must be at least " + std::to_string(in_flight) +
                                       ", which is --conns times --inflight");
      }
      cas_ = std::make_unique<CasKeys>(options_.keys, options_.value_bytes);
    }
    if (options_.varies_values) noise_ = FillValue(0, 0, kNoiseOffsets + options_.value_bytes);
    for (const client::Endpoint& endpoint : options_.endpoints) floor_at_.push_back(&floors_[endpoint.space]);
    for (std::uint64_t i = 0; i < options_.keys; ++i) keys_.push_back(LoadKey(i, options_.key_bytes));
    for (int i = 0; i < options_.conns; ++i) connections_.push_back(std::make_unique<Connection>(*this, i));
    for (const auto& connection : connections_) connection->link.Connect();
    At(kReachNs, [this] { CheckReached(); });
    context_.run();
    phase_ = Phase::kEnd;
    LoadReport report = report_;
    connections_.clear();  // ends what is still open, which is no error of the server
    if (!failure_.ok()) return failure_;
    return report;
  }

 private:
  enum class Phase { kFill, kLoad, kEnd };

  struct Connection;

  // One operation after the other, for ever.
  class Slot final : public net::ClientCallHandler, private net::Timer {
   public:
    Slot(LoadRun& run, Connection& connection) : run_(run), connection_(connection) {}
    void Begin();
    bool idle() const { return !busy_ && !armed(); }

   private:
    void OnMessage(std::string_view message) override { verdict_ = run_.Check(*this, message); }
    void OnDone(const net::CallEnd& end) override;
    void OnTimer() override { Begin(); }

    friend class LoadRun;
    LoadRun& run_;
    Connection& connection_;
    bool busy_ = false;
    LoadKind kind_ = LoadKind::kPut;
    std::uint64_t key_ = 0;
    std::size_t member_ = 0;
    std::uint64_t begun_ns_ = 0;
    std::int64_t floor_ = 0;              // the highest revision acknowledged before it was sent
    std::optional<std::string> verdict_;  // empty text = right
  };

  struct Connection {
    Connection(LoadRun& run, int number)
        : link(run.reactor_, run.options_.endpoints, static_cast<std::size_t>(number), kConnectTimeoutNs,
               [this] { Start(); }) {
      if (run.options_.hold_watch) watch = std::make_unique<IdleWatch>();
      for (int i = 0; i < run.options_.inflight; ++i) slots.push_back(std::make_unique<Slot>(run, *this));
    }
    void Start() {
      if (watch != nullptr) watch->Open(link);
      for (const auto& slot : slots) {
        if (slot->idle()) slot->Begin();
      }
    }
    std::vector<std::unique_ptr<Slot>> slots;  // outlive the link's calls
    std::unique_ptr<IdleWatch> watch;
    ServerLink link;
  };

  void At(std::uint64_t delay_ns, std::function<void()> then) {
    timer_.expires_after(std::chrono::nanoseconds(delay_ns));
    timer_.async_wait([then = std::move(then)](const boost::system::error_code& error) {
      if (!error) then();
    });
  }

  void Fail(Status status) {
    failure_ = std::move(status);
    context_.stop();
  }

  void CheckReached() {
    if (phase_ != Phase::kFill) return;
    for (const auto& connection : connections_) {
      if (connection->link.was_ever_ready()) {
        return At(kPatienceNs, [this, before = fill_.done] {
          if (phase_ != Phase::kFill) return;
          if (fill_.done > before) return CheckReached();
          std::string seen;
          for (const auto& [kind, count] : report_.errors) seen += "; " + kind + " x" + std::to_string(count);
          Fail(Status(StatusCode::kDeadlineExceeded, "the keys could not be written" + seen));
        });
      }
    }
    Fail(connections_.front()->link.last_error().ok() ? net::ConnectError("timed out")
                                                      : connections_.front()->link.last_error());
  }

  void BeginLoad() {
    phase_ = Phase::kLoad;
    for (const auto& connection : connections_) connection->Start();
    if (options_.operations != 0) {
      if (options_.warmup_operations == 0) BeginWindow();
      CheckProgress();
      return;
    }
    At(SecondsToNs(options_.warmup_seconds), [this] {
      BeginWindow();
      At(SecondsToNs(options_.seconds), [this] { EndWindow(); });
    });
  }

  // No operation ends while no member can be reached, so a run that counts them would wait for ever.
  void CheckProgress() {
    At(kPatienceNs, [this, before = operations_] {
      if (operations_ == before) {
        Fail(Status::Unavailable("no operation has ended for a minute"));
      } else {
        CheckProgress();
      }
    });
  }

  void BeginWindow() {
    if (Status begun = window_.usage.Begin(options_.pids); !begun.ok()) Fail(std::move(begun));
    window_.begin_ns = Reactor::NowNs();
  }

  // Failed operations count too, so that a run ends even if the server refuses them all.
  void CountOperation(const Slot& slot) {
    ++operations_;
    if (options_.compact_every != 0 && operations_ % options_.compact_every == 0)
      compactions_.Send(slot.connection_.link, FloorOf(slot));
    if (options_.operations == 0) return;
    if (operations_ == options_.warmup_operations) BeginWindow();
    if (operations_ == options_.warmup_operations + options_.operations) EndWindow();
  }

  void EndWindow() {
    const Result<WindowUsage> usage = window_.usage.End();
    if (!usage.ok()) return Fail(usage.status());
    static_cast<WindowUsage&>(report_) = *usage;
    for (const auto& connection : connections_) {
      if (connection->watch != nullptr && !connection->watch->is_open()) ++report_.errors["a watch has ended"];
    }
    report_.seconds = static_cast<double>(Reactor::NowNs() - window_.begin_ns) / 1e9;
    report_.ops = window_.latencies.count();
    report_.p50_ns = window_.latencies.Percentile(0.5);
    report_.p90_ns = window_.latencies.Percentile(0.9);
    report_.p99_ns = window_.latencies.Percentile(0.99);
    report_.max_ns = window_.latencies.max();
    context_.stop();
  }

  // Chooses what `slot` does next; false when there is nothing to do now.
  bool Choose(Slot& slot) {
    if (phase_ == Phase::kFill) {
      if (fill_.again.empty() && fill_.next == keys_.size()) return false;
      slot.kind_ = LoadKind::kPut;
      if (fill_.again.empty()) {
        slot.key_ = fill_.next++;
      } else {
        slot.key_ = fill_.again.back();
        fill_.again.pop_back();
      }
      return true;
    }
    slot.kind_ = options_.kind;
    const std::uint64_t random = NextRandom(&random_);
    const std::size_t keys_per_space = std::max<std::size_t>(keys_.size() / floors_.size(), 1);
    slot.key_ = cas_ != nullptr ? cas_->Take(random) : random % keys_per_space;
    return true;
  }

  // Such a value compresses about as well as a Kubernetes object.
  void VaryValue(std::string* value) {
    value->assign(noise_, NextRandom(&random_) % kNoiseOffsets, options_.value_bytes / 3);
    value->resize(options_.value_bytes, '.');
  }

  std::string RequestOf(const Slot& slot) {
    const std::string& key = keys_[slot.key_];
    if (slot.kind_ == LoadKind::kCompareAndPut) return cas_->Encode(slot.key_, key, NextRandom(&random_));
    if (slot.kind_ == LoadKind::kPut) {
      messages_.put.set_key(key);
      if (options_.varies_values) {
        VaryValue(messages_.put.mutable_value());
      } else {
        messages_.put.set_value(cas_ != nullptr ? std::string(cas_->ValueFor(NextRandom(&random_)))
                                                : LoadValue(key, options_.value_bytes));
      }
      return messages_.put.SerializeAsString();
    }
    messages_.range.set_key(key);
    messages_.range.set_serializable(options_.serializable);
    return messages_.range.SerializeAsString();
  }

  std::int64_t& FloorOf(const Slot& slot) { return *floor_at_[slot.member_]; }

  // What is wrong with the answer; empty when nothing is.
  std::string Check(const Slot& slot, std::string_view message) {
    if (slot.kind_ == LoadKind::kCompareAndPut) {
      std::string wrong = cas_->Check(slot.key_, message, slot.floor_);
      if (wrong.empty()) FloorOf(slot) = std::max(FloorOf(slot), cas_->last_revision());
      return wrong;
    }
    if (slot.kind_ == LoadKind::kPut) {
      if (!messages_.put_answer.ParseFromArray(message.data(), static_cast<int>(message.size())))
        return "cannot be read";
      if (messages_.put_answer.header().revision() <= slot.floor_) return "revision not above an earlier one";
      FloorOf(slot) = std::max<std::int64_t>(FloorOf(slot), messages_.put_answer.header().revision());
      if (cas_ != nullptr) cas_->SetRevision(slot.key_, messages_.put_answer.header().revision());
      return {};
    }
    if (!messages_.range_answer.ParseFromArray(message.data(), static_cast<int>(message.size())))
      return "cannot be read";
    if (messages_.range_answer.header().revision() < slot.floor_ && !options_.serializable)
      return "revision below an earlier one";
    if (messages_.range_answer.kvs_size() != 1) return "key not found";
    const std::string& key = keys_[slot.key_];
    if (messages_.range_answer.kvs(0).key() != key) return "another key";
    if (messages_.range_answer.kvs(0).value() != LoadValue(key, options_.value_bytes)) return "another value";
    return {};
  }

  // True when it was good.
  bool Count(Slot& slot, const net::CallEnd& end) {
    std::string kind;
    if (!end.status.ok()) {
      kind = ErrorKind(end.status);
    } else if (slot.verdict_ != std::string()) {
      kind = "wrong answer: " + slot.verdict_.value_or("no message");
      ++report_.wrong;
    } else if (window_.begin_ns != 0) {
      window_.latencies.Record(Reactor::NowNs() - slot.begun_ns_);
    }
    if (!kind.empty()) ++report_.errors[kind];
    if (cas_ != nullptr && !end.status.ok()) cas_->MarkUncertain(slot.key_);
    if (cas_ != nullptr && (kind.empty() || phase_ != Phase::kFill)) cas_->Release(slot.key_);
    if (phase_ == Phase::kLoad) CountOperation(slot);
    if (phase_ == Phase::kFill && kind.empty() && ++fill_.done == keys_.size()) BeginLoad();
    if (phase_ == Phase::kFill && !kind.empty()) fill_.again.push_back(slot.key_);
    if (phase_ == Phase::kFill && IsPermanentError(end.status)) Fail(end.status);
    return kind.empty();
  }

  const LoadOptions& options_;
  boost::asio::io_context context_{1};
  Reactor reactor_;
  boost::asio::steady_timer timer_;
  std::vector<std::string> keys_;
  std::unique_ptr<CasKeys> cas_;  // Null for other loads.
  std::vector<std::unique_ptr<Connection>> connections_;
  Phase phase_ = Phase::kFill;
  struct {
    std::uint64_t next = 0;
    std::uint64_t done = 0;
    std::vector<std::uint64_t> again;  // keys whose write has failed
  } fill_;
  struct {
    std::uint64_t begin_ns = 0;  // 0 = warming up
    UsageWindow usage;
    LatencyHistogram latencies;
  } window_;
  LoadReport report_;
  Compactions compactions_{report_.errors};
  std::uint64_t operations_ = 0;  // That have ended since the fill.
  std::string noise_;
  Status failure_;
  std::uint64_t random_ = 1;
  std::map<std::string, std::int64_t> floors_;  // by space: each has its own revisions
  std::vector<std::int64_t*> floor_at_;         // by endpoint
  struct {
    etcdserverpb::PutRequest put;
    etcdserverpb::PutResponse put_answer;
    etcdserverpb::RangeRequest range;
    etcdserverpb::RangeResponse range_answer;
  } messages_;  // used again and again, so that a message costs no allocation
};

void LoadRun::Slot::Begin() {
  if (run_.phase_ == Phase::kEnd || !connection_.link.usable() || !run_.Choose(*this)) return;
  verdict_.reset();
  member_ = connection_.link.member_index();
  floor_ = run_.FloorOf(*this);
  begun_ns_ = Reactor::NowNs();
  const std::string_view path = kind_ == LoadKind::kPut   ? client::path::kPut
                                : kind_ == LoadKind::kGet ? client::path::kRange
                                                          : client::path::kTxn;
  busy_ =
      connection_.link.Unary(path, run_.RequestOf(*this), this, SecondsToNs(run_.options_.timeout_seconds)) != nullptr;
  if (!busy_ && run_.phase_ == Phase::kFill) run_.fill_.again.push_back(key_);
  if (!busy_ && kind_ == LoadKind::kCompareAndPut) run_.cas_->Release(key_);
}

void LoadRun::Slot::OnDone(const net::CallEnd& end) {
  busy_ = false;
  if (run_.phase_ == Phase::kEnd) return;
  if (run_.Count(*this, end)) {
    if (idle()) Begin();  // the end of the filling may have begun it already
  } else {
    run_.reactor_.Arm(*this, Reactor::NowNs() + kPauseAfterErrorNs);
  }
}

}  // namespace

std::string LoadKey(std::uint64_t index, std::size_t key_bytes) {
  static constexpr std::string_view kPrefix = "bench/";
  std::string digits = std::to_string(index);
  if (digits.size() + kPrefix.size() < key_bytes) digits.insert(0, key_bytes - kPrefix.size() - digits.size(), '0');
  return std::string(kPrefix) + digits;
}

std::string LoadValue(std::string_view key, std::size_t value_bytes) {
  std::string value;
  value.reserve(value_bytes);
  value.append(key.substr(0, value_bytes));
  value.resize(value_bytes, '.');
  return value;
}

std::string ErrorKind(const Status& status) {
  std::string kind = "code " + std::to_string(static_cast<int>(status.code())) + ": " + status.message();
  constexpr std::size_t kLongest = 120;
  return kind.substr(0, kLongest);
}

Result<LoadReport> RunLoad(const LoadOptions& options) {
  return LoadRun(options).Run();
}

}  // namespace quorate::cli
