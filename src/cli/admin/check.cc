#include "cli/admin/check.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <atomic>
#include <chrono>
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include "base/prefix.h"
#include "cli/admin/commands.h"
#include "cli/common/connection_flags.h"
#include "toolkit/blocking_http.h"
#include "toolkit/connection.h"
#include "toolkit/json.h"
#include "toolkit/output.h"

namespace quorate::cli {
namespace {

using std::chrono::steady_clock;

constexpr std::size_t kKeyBytes = 256;
constexpr std::size_t kValueBytes = 1024;
constexpr double kSlowestSecondsMax = 0.5;
constexpr double kDeviationSecondsMax = 0.1;
constexpr double kShareOfRateMin = 0.9;

struct PerfWorkload {
  int clients;
  int writes_per_second;
};
const std::map<std::string, PerfWorkload> kPerf = {
    {"s", {50, 150}}, {"m", {200, 1000}}, {"l", {500, 8000}}, {"xl", {1000, 15000}}};

struct ScaleWorkload {
  int clients;
  std::uint64_t keys;
};
const std::map<std::string, ScaleWorkload> kScale = {
    {"s", {50, 10'000}}, {"m", {200, 100'000}}, {"l", {500, 1'000'000}}, {"xl", {1000, 3'000'000}}};

// One client's writes, and how long each took.
struct Writer {
  std::vector<double> seconds;
  std::string error;
};

std::string RandomBytes(std::mt19937_64* random, std::size_t count) {
  std::string bytes(count, '\0');
  for (char& c : bytes) c = static_cast<char>('a' + (*random)() % 26);
  return bytes;
}

// Writes fresh keys, one each `interval` (or as fast as it goes when that is zero), until `until` or `keys` are done.
void Write(const CheckArguments& arguments, std::uint64_t seed, std::chrono::duration<double> interval,
           steady_clock::time_point until, std::atomic<std::int64_t>* keys_left, Writer* writer) {
  std::mt19937_64 random(seed);
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(arguments);
  if (!client.ok()) {
    writer->error = client.status().message();
    return;
  }
  // Clients begin spread over one interval.
  auto next = steady_clock::now() + std::chrono::duration_cast<steady_clock::duration>(
                                        interval * (static_cast<double>(random() % 1000) / 1000));
  etcdserverpb::PutRequest request;
  request.set_value(RandomBytes(&random, kValueBytes));
  while (steady_clock::now() < until && --*keys_left >= 0) {
    std::this_thread::sleep_until(std::min(next, until));
    if (interval.count() > 0 && steady_clock::now() >= until) return;
    next += std::chrono::duration_cast<steady_clock::duration>(interval);
    request.set_key(arguments.prefix + RandomBytes(&random, kKeyBytes));
    const auto begun = steady_clock::now();
    const Status put = (*client)->Put(request).status();
    if (!put.ok()) {
      writer->error = put.message();
      return;
    }
    writer->seconds.push_back(std::chrono::duration<double>(steady_clock::now() - begun).count());
  }
}

std::vector<Writer> WriteAll(const CheckArguments& arguments, int clients, std::chrono::duration<double> interval,
                             std::chrono::duration<double> length, std::int64_t keys) {
  std::vector<Writer> writers(static_cast<std::size_t>(clients));
  std::atomic<std::int64_t> keys_left = keys;
  const auto until = steady_clock::now() + std::chrono::duration_cast<steady_clock::duration>(length);
  std::vector<std::thread> threads;
  threads.reserve(writers.size());
  std::random_device seeds;
  for (Writer& writer : writers) {
    threads.emplace_back(Write, std::cref(arguments), seeds(), interval, until, &keys_left, &writer);
  }
  for (std::thread& thread : threads) thread.join();
  return writers;
}

// The keys must be ours alone: they are deleted in the end.
int CheckPrefixIsFree(const std::string& command, const CheckArguments& arguments, client::EtcdClient& client) {
  etcdserverpb::RangeRequest request;
  request.set_key(arguments.prefix);
  request.set_range_end(PrefixEnd(arguments.prefix));
  request.set_limit(1);
  const auto found = client.Range(request);
  if (!found.ok()) return Fail(command, found.status());
  if (found->kvs_size() == 0) return kExitGood;
  return FailToRun(command, "there are keys below " + arguments.prefix +
                                ": delete them first with quorate kv del --prefix " + arguments.prefix +
                                ", or say another --prefix");
}

int Clean(const std::string& command, const CheckArguments& arguments, client::EtcdClient& client) {
  etcdserverpb::DeleteRangeRequest request;
  request.set_key(arguments.prefix);
  request.set_range_end(PrefixEnd(arguments.prefix));
  const auto deleted = client.DeleteRange(request);
  if (!deleted.ok()) return Fail(command, deleted.status());
  if (arguments.auto_compact) {
    etcdserverpb::CompactionRequest compact;
    compact.set_revision(deleted->header().revision());
    compact.set_physical(true);
    const Status compacted = client.Compact(compact).status();
    if (!compacted.ok()) return Fail(command, compacted);
    std::printf("Compacted with revision %lld\n", static_cast<long long>(deleted->header().revision()));
  }
  if (!arguments.auto_defrag) return kExitGood;
  const Result<std::vector<client::Endpoint>> endpoints = Endpoints(arguments);
  const Result<client::ClientOptions> options = OptionsOf(arguments);
  for (const client::Endpoint& endpoint : *endpoints) {
    client::EtcdClient one({endpoint}, *options);
    const Status done = one.Defragment().status();
    if (!done.ok()) return Fail(command, done);
    std::printf("Defragmented \"%s\"\n", endpoint.ToString().c_str());
  }
  return kExitGood;
}

struct Verdict {
  std::uint64_t writes = 0;
  double per_second = 0;
  double slowest = 0;
  double deviation = 0;
  std::map<std::string, int> errors;
};

Verdict Judge(const std::vector<Writer>& writers, double seconds) {
  Verdict verdict;
  double sum = 0;
  double squares = 0;
  for (const Writer& writer : writers) {
    if (!writer.error.empty()) ++verdict.errors[writer.error];
    verdict.writes += writer.seconds.size();
    for (const double took : writer.seconds) {
      sum += took;
      squares += took * took;
      verdict.slowest = std::max(verdict.slowest, took);
    }
  }
  const double count = std::max<double>(1, static_cast<double>(verdict.writes));
  verdict.per_second = static_cast<double>(verdict.writes) / seconds;
  verdict.deviation = std::sqrt(std::max(0.0, squares / count - (sum / count) * (sum / count)));
  return verdict;
}

bool Tell(bool good, const std::string& passed, const std::string& failed) {
  PrintLine((good ? "PASS: " : "FAIL: ") + (good ? passed : failed));
  return good;
}

std::string Seconds(double seconds) {
  char text[32];
  std::snprintf(text, sizeof text, "%.6fs", seconds);
  return text;
}

}  // namespace

int CheckPerf(const CheckArguments& arguments) {
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(arguments);
  if (!client.ok()) return FailToRun("check perf", client.status().message());
  if (const int exit = CheckPrefixIsFree("check perf", arguments, **client); exit != kExitGood) return exit;
  const PerfWorkload& load = kPerf.at(arguments.load);
  const std::chrono::duration<double> interval(static_cast<double>(load.clients) / load.writes_per_second);
  const auto begun = steady_clock::now();
  const std::vector<Writer> writers =
      WriteAll(arguments, load.clients, interval, std::chrono::duration<double>(arguments.seconds), INT64_MAX);
  const Verdict verdict = Judge(writers, std::chrono::duration<double>(steady_clock::now() - begun).count());
  if (const int exit = Clean("check perf", arguments, **client); exit != kExitGood) return exit;
  const bool enough = verdict.per_second >= load.writes_per_second * kShareOfRateMin;
  bool good = enough && verdict.slowest < kSlowestSecondsMax && verdict.deviation < kDeviationSecondsMax &&
              verdict.errors.empty();
  if (arguments.json) {
    JsonObject line;
    line.Add("passed", good).Add("writes", verdict.writes).Add("writes_per_second", verdict.per_second);
    line.Add("wanted_per_second", load.writes_per_second).Add("slowest_ms", verdict.slowest * 1e3);
    line.Add("stddev_ms", verdict.deviation * 1e3).Add("failed_clients", std::uint64_t{verdict.errors.size()});
    PrintLine(line.Line());
    return good ? kExitGood : kExitRefused;
  }
  for (const auto& [error, clients] : verdict.errors) {
    PrintLine("FAIL: " + std::to_string(clients) + " clients: " + error);
  }
  const std::string throughput = std::to_string(static_cast<std::int64_t>(verdict.per_second) + 1) + " writes/s";
  Tell(enough, "Throughput is " + throughput, "Throughput too low: " + throughput);
  Tell(verdict.slowest < kSlowestSecondsMax, "Slowest request took " + Seconds(verdict.slowest),
       "Slowest request took too long: " + Seconds(verdict.slowest));
  Tell(verdict.deviation < kDeviationSecondsMax, "Stddev is " + Seconds(verdict.deviation),
       "Stddev too high: " + Seconds(verdict.deviation));
  PrintLine(good ? "PASS" : "FAIL");
  return good ? kExitGood : kExitRefused;
}

namespace {

std::optional<double> ResidentBytes(const client::Endpoint& endpoint) {
  const std::optional<std::string> metrics = HttpGet(endpoint, "/metrics");
  const std::string name = "\nprocess_resident_memory_bytes ";
  const std::size_t at = metrics ? metrics->find(name) : std::string::npos;
  if (at == std::string::npos) return std::nullopt;
  return std::strtod(metrics->c_str() + at + name.size(), nullptr);
}

}  // namespace

int CheckDataScale(const CheckArguments& given) {
  CheckArguments arguments = given;
  const Result<std::vector<client::Endpoint>> endpoints = Endpoints(arguments);
  if (!endpoints.ok()) return FailToRun("check datascale", endpoints.status().message());
  const client::Endpoint& one = endpoints->front();  // whose memory is looked at
  arguments.endpoints = one.Url();
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(arguments);
  if (!client.ok()) return FailToRun("check datascale", client.status().message());
  if (const int exit = CheckPrefixIsFree("check datascale", arguments, **client); exit != kExitGood) return exit;
  const std::optional<double> before = ResidentBytes(one);
  if (!before) {
    return FailToRun(
        "check datascale",
        arguments.endpoints + " does not tell its memory: no process_resident_memory_bytes in its /metrics");
  }
  const ScaleWorkload& load = kScale.at(arguments.load);
  if (!arguments.json) {
    std::printf(
        "Start data scale check for work load [%llu key-value pairs, %zu bytes per key-value, %d concurrent "
        "clients].\n",
        static_cast<unsigned long long>(load.keys), kValueBytes, load.clients);
    std::fflush(stdout);
  }
  const std::vector<Writer> writers = WriteAll(arguments, load.clients, std::chrono::duration<double>(0),
                                               std::chrono::hours(24), static_cast<std::int64_t>(load.keys));
  const std::optional<double> after = ResidentBytes(one);
  if (const int exit = Clean("check datascale", arguments, **client); exit != kExitGood) return exit;
  const Verdict verdict = Judge(writers, 1);
  for (const auto& [error, clients] : verdict.errors) {
    std::printf("FAIL: %d clients: %s\n", clients, error.c_str());
  }
  if (!verdict.errors.empty() || !after) return kExitRefused;
  const double megabytes = (*after - *before) / (1024 * 1024);
  if (arguments.json) {
    PrintLine(JsonObject().Add("passed", true).Add("writes", verdict.writes).Add("memory_mib", megabytes).Line());
  } else {
    std::printf("PASS: Approximate system memory used : %.2f MB.\n", megabytes);
  }
  return kExitGood;
}

namespace {

using Run = int (*)(const CheckArguments& arguments);

std::shared_ptr<CheckArguments> AddOne(CLI::App& check, Action* action, const std::string& name, const char* help,
                                       Run run) {
  auto arguments = std::make_shared<CheckArguments>();
  arguments->prefix = "/quorate-check-" + name + "/";
  CLI::App* command = check.add_subcommand(name, help);
  command->add_option("--load", arguments->load, "the workload: s, m, l or xl")
      ->check(CLI::IsMember({"s", "m", "l", "xl"}))
      ->capture_default_str();
  command->add_option("--prefix", arguments->prefix, "prefix of the test keys, which are deleted at the end")
      ->capture_default_str();
  command->add_flag("--auto-compact", arguments->auto_compact, "compact when done");
  command->add_flag("--auto-defrag", arguments->auto_defrag, "defragment when done");
  AddConnectionOptions(*command, arguments.get());
  command->callback([arguments, action, run] { *action = [arguments, run] { return run(*arguments); }; });
  return arguments;
}

}  // namespace

void AddCheck(CLI::App& app, Action* action) {
  CLI::App* check = app.add_subcommand("check", "Check the cluster's write performance and memory use.");
  check->require_subcommand(1);
  const auto perf =
      AddOne(*check, action, "perf", "Write at a steady rate, and check throughput and latency.", CheckPerf);
  CLI::App* command = check->get_subcommand("perf");
  command->add_option("--duration", perf->seconds, "duration of the test")
      ->check(CLI::Range(1.0, 3600.0))
      ->capture_default_str();
  command->footer(
      "Workloads (clients, writes/s): s (50, 150), m (200, 1,000), l (500, 8,000), xl\n"
      "(1,000, 15,000).\n"
      "The check passes if it reaches 90% of that rate, no write takes over 0.5 s, and\n"
      "the standard deviation is below 0.1 s. Exit status is 1 if it fails.");
  AddOne(*check, action, "datascale", "Write many keys and report the memory they use on the first endpoint.",
         CheckDataScale);
}

}  // namespace quorate::cli
