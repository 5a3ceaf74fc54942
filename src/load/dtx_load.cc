#include "load/dtx_load.h"

#include <quorate/across.h>

#include <algorithm>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <cstdlib>
#include <deque>
#include <mutex>
#include <random>
#include <thread>

#include "base/quantities.h"
#include "base/time_units.h"
#include "client/error_reasons.h"
#include "env/posix/os_random.h"
#include "env/posix/posix_clock.h"
#include "load/call_pump.h"
#include "load/latency_histogram.h"
#include "load/load.h"
#include "quorate/transactions.pb.h"
#include "txn/sql/names.h"

namespace quorate::cli {
namespace {

constexpr std::uint64_t kDtxKeys = 4'096;  // Used round-robin, so that transactions in flight do not conflict.
constexpr std::size_t kDtxValueBytes = 128;

// A missing account counts as zero.
std::int64_t SumOfAccounts(const Found& accounts) {
  std::int64_t sum = 0;
  for (const KeyValue& account : accounts.items) sum += std::strtoll(account.value.c_str(), nullptr, 10);
  return sum;
}

class DtxLoad {
 public:
  DtxLoad(const ConnectionArguments& connection, const DtxLoadOptions& options) : options_(options) {
    for (const std::string_view space : SplitList(options.spaces)) spaces_.emplace_back(space);
    const bool skip_verify = connection.insecure_skip_verify;
    const quorate::ClientOptions client_options{.tls = {skip_verify || !connection.insecure_transport,
                                                        connection.cacert, connection.cert, connection.key,
                                                        skip_verify}};
    for (const std::string_view first : SplitList(connection.endpoints)) {
      clients_.emplace_back(std::string(first) + "," + connection.endpoints, client_options);
    }
  }

  Result<DtxLoadReport> Run() {
    RETURN_IF_ERROR(RunInAllSpaces({quorate::Put{prefix_, "0"}}).status());
    RETURN_IF_ERROR(options_.accounts == 0 ? RunWithoutConflicts() : RunTransfers());
    ASSIGN_OR_RETURN(const CommittedAcross final_state, RunInAllSpaces({quorate::Get{Keys::Prefix(prefix_)}}));
    RETURN_IF_ERROR(RunInAllSpaces({quorate::Delete{Keys::Prefix(prefix_)}}).status());
    report_.consistent = IsConsistent(final_state);
    report_.commits = latencies_.count();
    report_.p50_ns = latencies_.Percentile(0.5);
    report_.p99_ns = latencies_.Percentile(0.99);
    return report_;
  }

 private:
  using Seconds = std::chrono::duration<double>;

  Result<CommittedAcross> RunInAllSpaces(const quorate::Step& step) {
    Across request;
    for (const std::string& space : spaces_) request.parts.push_back({space, {{}, {step}, {}}});
    const auto answer = clients_.front().Do(request, {std::chrono::minutes(1)});
    if (answer.ok()) return *answer;
    return client::WithReason(Status(static_cast<StatusCode>(answer.error().code), answer.error().text));
  }

  bool IsConsistent(const CommittedAcross& final_state) const {
    std::int64_t sum = 0;
    for (const CommittedInSpace& part : final_state.parts) {
      if (options_.accounts != 0) {
        sum += SumOfAccounts(part.at<Found>(0));
      } else if (!std::ranges::equal(part.at<Found>(0).items, final_state.parts[0].at<Found>(0).items, {},
                                     &KeyValue::value, &KeyValue::value)) {
        return false;
      }
    }
    return sum == 0;
  }

  Status RunWithoutConflicts() {
    boost::asio::io_context context{1};
    const auto work = boost::asio::make_work_guard(context);
    net::Reactor reactor(context);
    const auto next = [this](CallPump::Job* job) {
      *job = {client::path::kTransactionsRun, NextRequest()};
      return true;
    };
    CallPump pump(reactor, options_.endpoints, {.conns = static_cast<int>(options_.clients)}, next,
                  [this](const CallPump::Answer& answer) { RecordResult(answer.status, answer.sent_ns, 1); });
    pump.Open();
    return Measure([&context](Seconds time) { context.run_for(duration_cast<std::chrono::nanoseconds>(time)); });
  }

  std::string NextRequest() {
    const std::string key = prefix_ + std::to_string(++sequence_ % kDtxKeys);
    std::string value = std::to_string(sequence_);
    value.resize(kDtxValueBytes, '.');
    request_.Clear();
    if (!options_.read_only) request_.set_id(txn::MakeTransactionId(env::WallMs(), sequence_));
    request_.set_classic(options_.commit == "classic");
    for (const std::string& space : spaces_) {
      v1::Part& part = *request_.add_parts();
      part.set_space(space);
      etcdserverpb::RequestOp& operation = *part.add_success();
      if (options_.read_only) {
        operation.mutable_request_range()->set_key(prefix_);
      } else {
        operation.mutable_request_put()->set_key(key);
        operation.mutable_request_put()->set_value(value);
      }
    }
    return request_.SerializeAsString();
  }

  Status RunTransfers() {
    std::vector<std::jthread> threads;
    threads.reserve(options_.clients);
    for (std::size_t i = 0; i < options_.clients; ++i) {
      threads.emplace_back([this, i](const std::stop_token& stop) {
        std::mt19937_64 random(env::OsRandom().Next());
        while (!stop.stop_requested()) Transfer(clients_[i % clients_.size()], random, stop);
      });
    }
    return Measure([](Seconds time) { std::this_thread::sleep_for(time); });
  }

  void Transfer(quorate::Client& client, std::mt19937_64& random, const std::stop_token& stop) {
    const auto account = [this](std::size_t i) {
      return SpaceKeys{spaces_[i % spaces_.size()], prefix_ + std::to_string(i)};
    };
    const std::size_t first = random() % options_.accounts;
    const SpaceKeys from = account(first);
    const SpaceKeys to = account((first + 1 + random() % (options_.accounts - 1)) % options_.accounts);
    const std::uint64_t start_ns = net::Reactor::NowNs();
    std::uint64_t attempts = 0;
    const auto move_one = [&](Draft& draft) {
      ++attempts;
      const std::vector<Found> balances = draft.Get({from, to});
      draft.Put(from.space, from.keys.first, std::to_string(SumOfAccounts(balances[0]) - 1));
      draft.Put(to.space, to.keys.first, std::to_string(SumOfAccounts(balances[1]) + 1));
    };
    const auto result = Transact(client, move_one, {.stop = stop, .classic = options_.commit == "classic"});
    if (stop.stop_requested()) return;
    RecordResult(result.ok() ? Status() : Status(static_cast<StatusCode>(result.error().code), result.error().text),
                 start_ns, attempts);
  }

  void RecordResult(const Status& status, std::uint64_t start_ns, std::uint64_t attempts) {
    const std::lock_guard lock(mutex_);
    if (!status.ok()) ++report_.errors[ErrorKind(status)];
    if (!status.ok() || !measuring_) return;
    latencies_.Record(net::Reactor::NowNs() - start_ns);
    report_.attempts += attempts;
  }

  Status Measure(const std::function<void(Seconds)>& run_for) {
    run_for(Seconds(options_.warmup_seconds));
    UsageWindow window;
    RETURN_IF_ERROR(window.Begin(options_.pids));
    const std::uint64_t start_ns = net::Reactor::NowNs();
    measuring_ = true;
    run_for(Seconds(options_.seconds));
    measuring_ = false;
    report_.seconds = NsToSeconds(net::Reactor::NowNs() - start_ns);
    const Result<WindowUsage> usage = window.End();
    if (usage.ok()) static_cast<WindowUsage&>(report_) = *usage;
    return usage.status();
  }

  const DtxLoadOptions& options_;
  std::vector<std::string> spaces_;
  std::deque<quorate::Client> clients_;  // Each client tries a different endpoint first.
  std::uint64_t sequence_ = env::OsRandom().Next();
  const std::string prefix_ = "bench/" + std::to_string(sequence_ % 1'000'000) + "/";  // Specific to this run.
  v1::RunRequest request_;
  std::atomic<bool> measuring_ = false;
  std::mutex mutex_;  // Guards latencies_ and the counters that RecordResult updates.
  LatencyHistogram latencies_;
  DtxLoadReport report_;
};

}  // namespace

Result<DtxLoadReport> RunDtxLoad(const ConnectionArguments& connection, const DtxLoadOptions& options) {
  return DtxLoad(connection, options).Run();
}

}  // namespace quorate::cli
