// `quorate bench watch`, `range`, `leases`, `locks`, `dtx` and `kubernetes`: what single puts and gets do not show.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <memory>
#include <string>
#include <utility>

#include "cli/bench/commands.h"
#include "cli/common/connection_flags.h"
#include "load/dtx_load.h"
#include "load/fan_out.h"
#include "load/kubernetes_load.h"
#include "load/lease_storm.h"
#include "load/lock_load.h"
#include "load/range_load.h"
#include "load/report.h"
#include "toolkit/connection.h"
#include "toolkit/output.h"

namespace quorate::cli {
namespace {

template <class Options>
struct ServiceLoad {
  ConnectionArguments connection;
  std::string pids;
  Options options;
};

void AddUsage(const WindowUsage& usage, double seconds, JsonObject* out) {
  out->Add("client_cpu_share", usage.client_cpu_seconds / seconds);
  out->Add("server_cpu_share", usage.server_cpu_seconds / seconds);
  out->Add("server_rss_mib", Mebibytes(usage.server_resident_bytes));
  out->Add("other_cpu_share", usage.other_cpu_seconds / seconds);
}

void PrintUsage(const WindowUsage& usage, double seconds) {
  if (usage.server_resident_bytes == 0) {
    std::printf("  of one core: client %.0f %%; give --pids to measure the servers\n",
                100 * usage.client_cpu_seconds / seconds);
    return;
  }
  std::printf("  of one core: client %.0f %%, servers %.0f %%, everything else %.0f %%; servers' memory %.1f MiB\n",
              100 * usage.client_cpu_seconds / seconds, 100 * usage.server_cpu_seconds / seconds,
              100 * usage.other_cpu_seconds / seconds, Mebibytes(usage.server_resident_bytes));
}

int PrintMeasured(const FanOutReport& report, bool json) {
  if (json) {
    JsonObject out;
    out.Add("op", "watch").Add("seconds", report.seconds).Add("events", report.events);
    out.Add("events_per_s", report.events_per_second()).Add("messages", report.messages).Add("puts", report.puts);
    out.Add("delivery_p50_ms", Milliseconds(report.delivery_p50_ns));
    out.Add("delivery_p99_ms", Milliseconds(report.delivery_p99_ns));
    out.Add("put_p50_ms", Milliseconds(report.put_p50_ns)).Add("put_p99_ms", Milliseconds(report.put_p99_ns));
    out.Add("wrong", report.wrong)
        .Add("error_count", CountErrors(report.errors))
        .Add("errors", ErrorsToJson(report.errors));
    out.Add("server_cpu_us_per_event", report.server_cpu_us_per_event());
    out.Add("idle_rss_mib", Mebibytes(report.idle_resident_bytes));
    AddUsage(report, report.seconds, &out);
    std::puts(out.Line().c_str());
  } else {
    std::printf("%.0f events/s in %.0f replies/s, from %.0f puts/s\n", report.events_per_second(),
                static_cast<double>(report.messages) / report.seconds,
                static_cast<double>(report.puts) / report.seconds);
    std::printf("  delivery p50 %.3f ms  p99 %.3f ms; put p50 %.3f ms  p99 %.3f ms\n",
                Milliseconds(report.delivery_p50_ns), Milliseconds(report.delivery_p99_ns),
                Milliseconds(report.put_p50_ns), Milliseconds(report.put_p99_ns));
    std::printf("  %.2f us of the servers' CPU per event\n", report.server_cpu_us_per_event());
    PrintUsage(report, report.seconds);
    for (const auto& [kind, count] : report.errors) {
      std::printf("  error    %llu x %s\n", static_cast<unsigned long long>(count), kind.c_str());
    }
  }
  return report.wrong > 0 || report.events == 0 ? kExitRefused : kExitGood;
}

int PrintMeasured(const RangeLoadReport& report, bool json) {
  if (json) {
    JsonObject out;
    out.Add("op", "range").Add("seconds", report.seconds).Add("passes", report.passes).Add("keys", report.keys);
    out.Add("keys_per_s", report.keys_per_second()).Add("messages", report.messages);
    out.Add("mib_per_s", Mebibytes(report.bytes) / report.seconds);
    out.Add("server_cpu_us_per_key", report.server_cpu_us_per_key());
    AddUsage(report, report.seconds, &out);
    std::puts(out.Line().c_str());
  } else {
    std::printf("%.0f keys/s, %.1f MiB/s; %llu passes of %.3f s, %llu answers each\n", report.keys_per_second(),
                Mebibytes(report.bytes) / report.seconds, static_cast<unsigned long long>(report.passes),
                report.seconds / static_cast<double>(report.passes),
                static_cast<unsigned long long>(report.messages / report.passes));
    std::printf("  %.2f us of the servers' CPU per key\n", report.server_cpu_us_per_key());
    PrintUsage(report, report.seconds);
  }
  return kExitGood;
}

int PrintMeasured(const LeaseStormReport& report, bool json) {
  if (json) {
    JsonObject out;
    out.Add("op", "leases").Add("gone", report.gone).Add("early", report.early);
    out.Add("grant_seconds", report.grant_seconds).Add("seconds", report.seconds);
    out.Add("late_p50_ms", Milliseconds(report.late_p50_ns)).Add("late_max_ms", Milliseconds(report.late_max_ns));
    out.Add("calm_puts", report.calm_puts).Add("calm_put_p99_ms", Milliseconds(report.calm_p99_ns));
    out.Add("storm_puts", report.storm_puts).Add("storm_put_p99_ms", Milliseconds(report.storm_p99_ns));
    out.Add("put_errors", report.put_errors);
    AddUsage(report, report.seconds, &out);
    std::puts(out.Line().c_str());
  } else {
    std::printf("%llu leases ended: late by %.0f ms (median), %.0f ms at most; %llu too early\n",
                static_cast<unsigned long long>(report.gone), Milliseconds(report.late_p50_ns),
                Milliseconds(report.late_max_ns), static_cast<unsigned long long>(report.early));
    std::printf("  put p99 %.3f ms before, %.3f ms meanwhile; %llu puts failed\n", Milliseconds(report.calm_p99_ns),
                Milliseconds(report.storm_p99_ns), static_cast<unsigned long long>(report.put_errors));
    PrintUsage(report, report.seconds);
  }
  return report.early > 0 ? kExitRefused : kExitGood;
}

int PrintMeasured(const LockLoadReport& report, bool json) {
  const auto grants = static_cast<double>(report.grants);
  const double cpu_us = report.grants == 0 ? 0 : report.server_cpu_seconds * 1e6 / grants;
  if (json) {
    JsonObject out;
    out.Add("op", "locks").Add("seconds", report.seconds).Add("ops", report.grants);
    out.Add("ops_per_s", grants / report.seconds).Add("server_cpu_us_per_op", cpu_us);
    out.Add("p50_ms", Milliseconds(report.p50_ns)).Add("p99_ms", Milliseconds(report.p99_ns));
    out.Add("two_holders", report.exclusion_violations).Add("old_tokens", report.stale_tokens);
    out.Add("error_count", CountErrors(report.errors)).Add("errors", ErrorsToJson(report.errors));
    AddUsage(report, report.seconds, &out);
    std::puts(out.Line().c_str());
  } else {
    std::printf("%.0f acquisitions/s; waited p50 %.3f ms  p99 %.3f ms; %.1f us of the servers' CPU for each\n",
                grants / report.seconds, Milliseconds(report.p50_ns), Milliseconds(report.p99_ns), cpu_us);
    std::printf("  two holders at once: %llu times; a token that did not grow: %llu times\n",
                static_cast<unsigned long long>(report.exclusion_violations),
                static_cast<unsigned long long>(report.stale_tokens));
    PrintUsage(report, report.seconds);
    for (const auto& [kind, count] : report.errors) {
      std::printf("  repeated %llu x after: %s\n", static_cast<unsigned long long>(count), kind.c_str());
    }
  }
  return report.exclusion_violations > 0 || report.stale_tokens > 0 || report.grants == 0 ? kExitRefused : kExitGood;
}

int PrintMeasured(const KubernetesReport& report, bool json) {
  const double writes_per_s = static_cast<double>(report.writes) / report.seconds;
  const double amplification = static_cast<double>(report.machine_disk_write_bytes) /
                               static_cast<double>(std::max<std::uint64_t>(report.value_bytes, 1));
  if (json) {
    JsonObject out;
    out.Add("op", "kubernetes").Add("nodes", report.nodes).Add("met", report.met_objectives());
    out.Add("fill_seconds", report.fill_seconds).Add("seconds", report.seconds).Add("writes", report.writes);
    out.Add("writes_per_s", writes_per_s).Add("events", report.events);
    out.Add("write_p50_ms", Milliseconds(report.write_p50_ns)).Add("write_p99_ms", Milliseconds(report.write_p99_ns));
    out.Add("lag_p50_ms", Milliseconds(report.lag_p50_ns)).Add("lag_p99_ms", Milliseconds(report.lag_p99_ns));
    out.Add("reads", report.reads).Add("read_p99_ms", Milliseconds(report.read_p99_ns));
    out.Add("ended_with_backlog", report.ended_with_backlog);
    out.Add("windows", report.windows).Add("slow_windows", report.slow_windows);
    if (report.relist_seconds) out.Add("relist_seconds", *report.relist_seconds);
    out.Add("wrong", report.failure.code() == StatusCode::kDataLoss).Add("failure", report.failure.message());
    out.Add("disk_bytes_per_byte", amplification);
    AddUsage(report, report.seconds, &out);
    std::puts(out.Line().c_str());
  } else {
    std::printf("%llu nodes: objectives %s; %llu of %llu windows were too slow\n",
                static_cast<unsigned long long>(report.nodes), report.met_objectives() ? "met" : "missed",
                static_cast<unsigned long long>(report.slow_windows), static_cast<unsigned long long>(report.windows));
    if (!report.failure.ok())
      std::printf("  failed after %.0f s: %s\n", report.seconds, Printable(report.failure.message()).c_str());
    std::printf("  %.0f writes/s: p50 %.1f ms  p99 %.1f ms; watch lag p50 %.1f ms  p99 %.1f ms\n", writes_per_s,
                Milliseconds(report.write_p50_ns), Milliseconds(report.write_p99_ns), Milliseconds(report.lag_p50_ns),
                Milliseconds(report.lag_p99_ns));
    if (report.reads > 0) std::printf("  reads: p99 %.1f ms\n", Milliseconds(report.read_p99_ns));
    if (report.ended_with_backlog) std::puts("  a backlog stood throughout the last window");
    if (report.relist_seconds) {
      std::printf("  an API server listed all pods and caught up in %.1f s\n", *report.relist_seconds);
    } else {
      std::puts("  the API server that listed all pods did not catch up");
    }
    std::printf("  this machine wrote %.2f bytes to disk per byte of values\n", amplification);
    PrintUsage(report, report.seconds);
  }
  return report.failure.ok() ? kExitGood : kExitRefused;
}

int PrintMeasured(const DtxLoadReport& report, bool json) {
  const auto commits = static_cast<double>(report.commits);
  const double each = report.commits == 0 ? 0 : 1 / commits;
  if (json) {
    JsonObject out;
    out.Add("op", "dtx").Add("seconds", report.seconds).Add("ops", report.commits).Add("tries", report.attempts);
    out.Add("ops_per_s", commits / report.seconds).Add("server_cpu_us_per_op", report.server_cpu_seconds * 1e6 * each);
    out.Add("p50_ms", Milliseconds(report.p50_ns)).Add("p99_ms", Milliseconds(report.p99_ns));
    out.Add("whole", report.consistent);
    out.Add("error_count", CountErrors(report.errors)).Add("errors", ErrorsToJson(report.errors));
    AddUsage(report, report.seconds, &out);
    std::puts(out.Line().c_str());
  } else {
    std::printf("%.0f transactions/s of %.2f tries each; p50 %.3f ms  p99 %.3f ms\n  %s\n", commits / report.seconds,
                static_cast<double>(report.attempts) * each, Milliseconds(report.p50_ns), Milliseconds(report.p99_ns),
                report.consistent ? "the spaces agree" : "WRONG: a transaction has left a half");
    PrintUsage(report, report.seconds);
    for (const auto& [kind, count] : report.errors) {
      std::printf("  error    %llu x %s\n", static_cast<unsigned long long>(count), kind.c_str());
    }
  }
  return !report.consistent || report.commits == 0 ? kExitRefused : kExitGood;
}

template <class Options, class Load>
int RunService(const std::string& name, ServiceLoad<Options>& arguments, const Load& load) {
  Result<std::vector<client::Endpoint>> endpoints = Endpoints(arguments.connection);
  if (!endpoints.ok()) return FailToRun(name, endpoints.status().message());
  Result<std::vector<int>> pids = ParsePids(arguments.pids);
  if (!pids.ok()) return FailToRun(name, "--pids: " + pids.status().message());
  if (const Status status = LogIn(arguments.connection, &*endpoints); !status.ok()) return Fail(name, status);
  arguments.options.endpoints = *std::move(endpoints);
  arguments.options.pids = *std::move(pids);
  const auto report = load(arguments.options);
  return report.ok() ? PrintMeasured(*report, arguments.connection.json) : Fail(name, report.status());
}

// A command with the options that all of these share.
template <class Options, class Load>
CLI::App* AddService(CLI::App& bench, Action* action, const std::string& name, const std::string& what, Load load,
                     std::shared_ptr<ServiceLoad<Options>> arguments) {
  CLI::App* command = bench.add_subcommand(name, what);
  AddEndpointOptions(*command, &arguments->connection);
  command->add_option("--pids", arguments->pids, "PIDs of server processes whose CPU and memory to measure");
  command->callback([arguments, action, name, load] {
    *action = [arguments, name, load] { return RunService("bench " + name, *arguments, load); };
  });
  return command;
}

}  // namespace

void AddFanOut(CLI::App& bench, Action* action) {
  const auto arguments = std::make_shared<ServiceLoad<FanOutOptions>>();
  FanOutOptions& options = arguments->options;
  CLI::App* command = AddService(bench, action, "watch", "Write to watched keys and count the events that arrive.",
                                 RunFanOut, arguments);
  command->add_option("--watches", options.watches, "number of watches")
      ->check(CLI::Range(std::uint64_t{1}, std::uint64_t{10'000'000}))
      ->capture_default_str();
  command->add_option("--conns", options.conns, "number of connections, each with one watch stream; 0 = one per watch")
      ->check(CLI::Range(0, 100'000))
      ->capture_default_str();
  command->add_option("--keys", options.keys, "number of keys; watches are assigned to them round-robin")
      ->check(CLI::Range(std::uint64_t{1}, std::uint64_t{10'000'000}))
      ->capture_default_str();
  command->add_option("--writers", options.writers, "number of writer connections")
      ->check(CLI::Range(1, 1000))
      ->capture_default_str();
  command->add_option("--inflight", options.inflight, "puts in flight per writer connection")
      ->check(CLI::Range(1, 10000))
      ->capture_default_str();
  command->add_option("--rate", options.rate, "puts per second; 0 = no limit")
      ->check(CLI::Range(0.0, 1e6))
      ->capture_default_str();
  command->add_option("--seconds", options.seconds, "duration of the measurement")
      ->check(CLI::Range(0.1, 86400.0))
      ->capture_default_str();
  command->add_option("--warmup", options.warmup_seconds, "warm-up time before the measurement")
      ->check(CLI::Range(0.0, 3600.0))
      ->capture_default_str();
  command->add_option("--value-bytes", options.value_bytes, "size of each value, at least 16 bytes")
      ->check(CLI::Range(16, 1 << 20))
      ->capture_default_str();
  command->footer(
      "Checks the key of every event, and that no version is missing. Exit status is 1\n"
      "if a check fails.\n"
      "Examples:\n"
      "  quorate bench watch --watches 10000\n"
      "  quorate bench watch --watches 100000 --keys 100000 --conns 100 --writers 8 --inflight 32");
}

void AddDtxLoad(CLI::App& bench, Action* action) {
  const auto arguments = std::make_shared<ServiceLoad<DtxLoadOptions>>();
  DtxLoadOptions& options = arguments->options;
  const auto load = [arguments](const DtxLoadOptions& given) { return RunDtxLoad(arguments->connection, given); };
  CLI::App* command =
      AddService(bench, action, "dtx", "Run cross-space transactions and check that they are atomic.", load, arguments);
  const auto add = [command](const char* name, auto& value, const char* about, const CLI::Validator& check) {
    command->add_option(name, value, about)->check(check)->capture_default_str();
  };
  command
      ->add_option("--across", options.spaces,
                   "spaces in which each transaction writes a key; they must not require authentication")
      ->required();
  add("--clients", options.clients, "number of clients, each running one transaction at a time", CLI::Range(1, 1000));
  add("--commit", options.commit, "commit protocol: one-round or classic", CLI::IsMember({"one-round", "classic"}));
  add("--seconds", options.seconds, "duration of the measurement", CLI::Range(0.1, 86400.0));
  add("--warmup", options.warmup_seconds, "warm-up time before the measurement", CLI::Range(0.0, 3600.0));
  command->add_option("--accounts", options.accounts, "run transfers between pairs of this many accounts instead")
      ->check(CLI::Range(2, 100'000));
  command->add_flag("--read-only", options.read_only, "read a key from every space instead of writing")
      ->excludes("--accounts");
  command->footer(
      "You may kill members during the run. Exit status is 1 if the spaces are\n"
      "inconsistent at the end.\n"
      "Example:\n"
      "  quorate bench dtx --across eu,us --clients 64 --accounts 10");
}

void AddRangeLoad(CLI::App& bench, Action* action) {
  const auto arguments = std::make_shared<ServiceLoad<RangeLoadOptions>>();
  RangeLoadOptions& options = arguments->options;
  CLI::App* command = AddService(bench, action, "range", "Read all keys repeatedly.", RunRangeLoad, arguments);
  command->add_option("--page", options.page, "keys per range request; 0 = all in one request")
      ->check(CLI::Range(std::int64_t{0}, std::int64_t{1} << 40))
      ->capture_default_str();
  command->add_flag("--stream", options.stream, "use RangeStream (etcd 3.7 and later)");
  command->add_option("--seconds", options.seconds, "how long to start new passes; the last pass runs to completion")
      ->check(CLI::Range(0.0, 86400.0))
      ->capture_default_str();
  command->footer(
      "Example, after `quorate bench fill --keys 1000000`:\n"
      "  quorate bench range --page 10000");
}

void AddLockLoad(CLI::App& bench, Action* action) {
  const auto arguments = std::make_shared<ServiceLoad<LockLoadOptions>>();
  LockLoadOptions& options = arguments->options;
  CLI::App* command = AddService(bench, action, "locks", "Acquire and release locks, and check mutual exclusion.",
                                 RunLockLoad, arguments);
  const auto add = [command](const char* name, auto& value, const char* about, const CLI::Range& range) {
    command->add_option(name, value, about)->check(range)->capture_default_str();
  };
  add("--clients", options.clients, "number of clients, each taking one lock at a time", CLI::Range(1, 100'000));
  add("--conns", options.conns, "maximum number of connections, shared by the clients", CLI::Range(1, 1000));
  add("--locks", options.locks, "number of locks, chosen uniformly", CLI::Range(1, 1'000'000));
  add("--hold", options.hold_seconds, "how long to hold each lock", CLI::Range(0.0, 30.0));
  add("--seconds", options.seconds, "duration of the measurement", CLI::Range(0.1, 86400.0));
  add("--warmup", options.warmup_seconds, "warm-up time before the measurement", CLI::Range(0.0, 3600.0));
  command->add_flag("--v3lock", options.v3lock, "use etcd's lock service, which has no fencing tokens");
  command->footer(
      "You may kill members during the run: calls are retried on the others. Exit\n"
      "status is 1 if a fencing token did not increase, or if two clients held a lock\n"
      "at once (detectable only with --hold).\n"
      "Example:\n"
      "  quorate bench locks --clients 64 --hold 1ms --seconds 30");
}

void AddKubernetesLoad(CLI::App& bench, Action* action) {
  const auto arguments = std::make_shared<ServiceLoad<KubernetesOptions>>();
  KubernetesOptions& options = arguments->options;
  CLI::App* command = AddService(bench, action, "kubernetes", "Simulate the API servers of a Kubernetes cluster.",
                                 RunKubernetesLoad, arguments);
  const auto add = [command](const char* name, auto& value, const char* about, const CLI::Range& range) {
    command->add_option(name, value, about)->check(range)->capture_default_str();
  };
  add("--nodes", options.nodes, "number of Kubernetes nodes", CLI::Range(1, 10'000'000));
  // Events expire after an hour, and the checks do not expect their deletion.
  add("--seconds", options.seconds, "duration of the measurement", CLI::Range(1.0, 1800.0));
  add("--warmup", options.warmup_seconds, "warm-up time before the measurement", CLI::Range(0.0, 600.0));
  command->add_flag("--stop-early", options.stop_early, "end the run once it can no longer meet the objectives");
  command->add_flag("--light-mix", options.light_mix,
                    "omit reads and idle watches, list in pages of 500, and require a p99 of 50 ms for writes and 100 "
                    "ms for watch lag in 99 % of the windows");
  command->footer(
      "Writes 110 MB per 1,000 nodes below bench/ and COMPACTS THE WHOLE STORE, so use a\n"
      "server whose data is disposable. Writes, reads and watch lag need a p99 under\n"
      "1 s in every ten-second window, and no backlog at the end. A short run is\n"
      "extended, to at most five minutes, until the list of all pods has caught up.\n"
      "Exit status is 1 if a result was wrong, a call failed, or the run fell ten\n"
      "seconds behind. A missed objective alone does not change it.\n"
      "Example:\n"
      "  quorate bench kubernetes --nodes 5000 --seconds 900");
}

void AddLeaseStorm(CLI::App& bench, Action* action) {
  const auto arguments = std::make_shared<ServiceLoad<LeaseStormOptions>>();
  LeaseStormOptions& options = arguments->options;
  CLI::App* command = AddService(bench, action, "leases", "Expire many leases, each with one key, within one second.",
                                 RunLeaseStorm, arguments);
  command->add_option("--leases", options.leases, "number of leases")
      ->check(CLI::Range(std::uint64_t{1}, std::uint64_t{10'000'000}))
      ->capture_default_str();
  command->add_option("--after", options.after_seconds, "time until the leases expire; all must be granted by then")
      ->check(CLI::Range(5.0, 86400.0))
      ->capture_default_str();
  command->add_option("--rate", options.rate, "background puts per second")
      ->check(CLI::Range(1.0, 1e6))
      ->capture_default_str();
  command->footer(
      "Reports how late the last keys were deleted, and the p99 latency of puts in the\n"
      "3 s before expiry and during it.\n"
      "Example:\n"
      "  quorate bench leases --leases 100000 --after 25");
}

}  // namespace quorate::cli
