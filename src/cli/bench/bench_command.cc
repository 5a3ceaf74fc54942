// `quorate bench`: the load generator and the checker, for any server that speaks etcd's protocol.
#include <CLI/CLI.hpp>
#include <cstddef>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cli/bench/commands.h"
#include "cli/common/connection_flags.h"
#include "load/availability.h"
#include "load/compare.h"
#include "load/fill.h"
#include "load/load.h"
#include "load/process_usage.h"
#include "load/report.h"
#include "toolkit/connection.h"
#include "toolkit/json.h"
#include "toolkit/table.h"

// jemalloc's, where it is linked in.
extern "C" int mallctl(const char* name, void* old_value, std::size_t* old_size, void* value, std::size_t size)
    __attribute__((weak));

namespace quorate::cli {
namespace {

// Pages that the load generator gives back and asks for again would cost it more than reading an answer does.
void KeepFreedMemory() {
  if (mallctl == nullptr) return;
  std::ptrdiff_t never = -1;
  for (const char* name : {"arenas.dirty_decay_ms", "arena.0.dirty_decay_ms", "arena.1.dirty_decay_ms"}) {
    (void)mallctl(name, nullptr, nullptr, &never, sizeof never);  // the second arena may not be there yet
  }
}

std::string Number(double value, int digits) {
  char text[64];
  std::snprintf(text, sizeof text, "%.*f", digits, value);
  return text;
}

const char* NameOf(LoadKind kind) {
  return kind == LoadKind::kPut ? "put" : kind == LoadKind::kGet ? "get" : "cas";
}

void AddLoadOptions(CLI::App& command, LoadOptions* load) {
  command.add_option("--inflight", load->inflight, "operations in flight per connection")
      ->check(CLI::Range(1, 10000))
      ->capture_default_str();
  command.add_option("--seconds", load->seconds, "duration of the measurement")
      ->check(CLI::Range(0.1, 86400.0))
      ->capture_default_str();
  command.add_option("--warmup", load->warmup_seconds, "warm-up time before the measurement")
      ->check(CLI::Range(0.0, 3600.0))
      ->capture_default_str();
  command.add_option("--keys", load->keys, "number of keys, chosen uniformly")
      ->check(CLI::Range(std::uint64_t{1}, std::uint64_t{100'000'000}))
      ->capture_default_str();
  command.add_option("--key-bytes", load->key_bytes, "")->check(CLI::Range(8, 4096))->capture_default_str();
  command.add_option("--value-bytes", load->value_bytes, "")->check(CLI::Range(0, 1 << 20))->capture_default_str();
  command.add_flag("--hold-watch", load->hold_watch, "keep an idle watch open on each connection, as real clients do");
  command.add_option("--timeout", load->timeout_seconds, "timeout for one operation")
      ->check(CLI::Range(0.001, 3600.0))
      ->capture_default_str();
}

JsonObject ReportToJson(LoadKind kind, int conns, const LoadReport& report, bool with_servers) {
  JsonObject out;
  out.Add("op", NameOf(kind)).Add("conns", conns).Add("seconds", report.seconds).Add("ops", report.ops);
  out.Add("ops_per_s", report.ops_per_second());
  out.Add("p50_ms", Milliseconds(report.p50_ns)).Add("p90_ms", Milliseconds(report.p90_ns));
  out.Add("p99_ms", Milliseconds(report.p99_ns)).Add("max_ms", Milliseconds(report.max_ns));
  out.Add("error_count", CountErrors(report.errors))
      .Add("errors", ErrorsToJson(report.errors))
      .Add("wrong", report.wrong);
  out.Add("client_cpu_us_per_op", report.client_cpu_us_per_op());
  out.Add("client_cpu_share", report.client_cpu_seconds / report.seconds);
  if (with_servers) {
    out.Add("server_cpu_us_per_op", report.server_cpu_us_per_op());
    out.Add("server_cpu_share", report.server_cpu_seconds / report.seconds);
    out.Add("main_thread_cpu_us_per_op", report.per_op(report.main_thread_cpu_seconds * 1e6));
    out.Add("machine_disk_bytes_per_op", report.per_op(static_cast<double>(report.machine_disk_write_bytes)));
    out.Add("server_rss_mib", Mebibytes(report.server_resident_bytes));
  }
  return out.Add("other_cpu_share", report.other_cpu_seconds / report.seconds);
}

void PrintText(LoadKind kind, const LoadOptions& load, const LoadReport& report) {
  std::printf("%s over %d connections, %d in flight on each, %.1f s, %llu keys, values of %zu bytes\n", NameOf(kind),
              load.conns, load.inflight, report.seconds, static_cast<unsigned long long>(load.keys), load.value_bytes);
  std::printf("  %.0f operations/s\n", report.ops_per_second());
  std::printf("  latency  p50 %.3f ms  p90 %.3f ms  p99 %.3f ms  max %.3f ms\n", Milliseconds(report.p50_ns),
              Milliseconds(report.p90_ns), Milliseconds(report.p99_ns), Milliseconds(report.max_ns));
  if (!load.pids.empty()) {
    std::printf("  servers  %.1f us of CPU per operation, %.0f %% of one core, %.1f MiB resident\n",
                report.server_cpu_us_per_op(), 100 * report.server_cpu_seconds / report.seconds,
                Mebibytes(report.server_resident_bytes));
  }
  const double client_share = report.client_cpu_seconds / report.seconds;
  std::printf("  client   %.1f us of CPU per operation, %.0f %% of one core%s; everything else %.0f %%\n",
              report.client_cpu_us_per_op(), 100 * client_share,
              client_share > 0.85 ? " (the client is the limit)" : "", 100 * report.other_cpu_seconds / report.seconds);
  for (const auto& [kind_of_error, count] : report.errors) {
    std::printf("  error    %llu x %s\n", static_cast<unsigned long long>(count), kind_of_error.c_str());
  }
}

struct Load {
  ConnectionArguments connection;
  LoadOptions load;
  std::string pids;
  std::size_t spaces = 0;
};

// Connections take these in turn: so they are spread evenly over both spaces and members.
std::vector<client::Endpoint> OverSpaces(const std::vector<client::Endpoint>& members, std::size_t spaces) {
  std::vector<client::Endpoint> all;
  for (std::size_t round = 0; round < members.size(); ++round) {
    for (std::size_t space = 0; space < spaces; ++space) {
      all.emplace_back(members[(round + space) % members.size()]).space += std::to_string(space);
    }
  }
  return all;
}

// Always returns kExitCouldNotRun, because kExitRefused means that a response was wrong.
int FailToLoad(const std::string& command, const Status& status) {
  return IsNobodyThere(status) ? Fail(command, status) : FailToRun(command, status.message());
}

int RunOneLoad(const std::string& command, Load& arguments) {
  Result<std::vector<client::Endpoint>> endpoints = Endpoints(arguments.connection);
  if (!endpoints.ok()) return FailToRun(command, endpoints.status().message());
  Result<std::vector<int>> pids = ParsePids(arguments.pids);
  if (!pids.ok()) return FailToRun(command, "--pids: " + pids.status().message());
  LoadOptions& load = arguments.load;
  load.endpoints = arguments.spaces == 0 ? *std::move(endpoints) : OverSpaces(*endpoints, arguments.spaces);
  if (const Status status = LogIn(arguments.connection, &load.endpoints); !status.ok())
    return FailToLoad(command, status);
  load.pids = *std::move(pids);
  const Result<LoadReport> report = RunLoad(load);
  if (!report.ok()) return FailToLoad(command, report.status());
  if (arguments.connection.json) {
    std::puts(ReportToJson(load.kind, load.conns, *report, !load.pids.empty()).Line().c_str());
  } else {
    PrintText(load.kind, load, *report);
  }
  return report->wrong > 0 || report->ops == 0 ? kExitRefused : kExitGood;
}

void AddSustainedOptions(CLI::App& command, LoadOptions* load) {
  CLI::Option* operations =
      command.add_option("--operations", load->operations, "measure this many operations instead of a duration")
          ->check(CLI::PositiveNumber)
          ->excludes("--seconds", "--warmup");
  command.add_option("--warmup-operations", load->warmup_operations, "operations before those that are measured")
      ->needs(operations);
  command.add_option("--compact-every", load->compact_every,
                     "discard the history of all keys after each run of this many operations");
}

void AddLoad(CLI::App& bench, LoadKind kind, const std::string& description, Action* action) {
  auto arguments = std::make_shared<Load>();
  arguments->load.kind = kind;
  const std::string name = NameOf(kind);
  CLI::App* command = bench.add_subcommand(name, description);
  AddEndpointOptions(*command, &arguments->connection);
  command->add_option("--conns", arguments->load.conns, "number of connections, spread over the endpoints")
      ->check(CLI::Range(1, 10000))
      ->capture_default_str();
  AddLoadOptions(*command, &arguments->load);
  command->add_option("--pids", arguments->pids, "PIDs of server processes whose CPU and memory to measure");
  if (kind != LoadKind::kGet) AddSustainedOptions(*command, &arguments->load);
  if (kind == LoadKind::kPut) {
    command->add_flag("--vary-values", arguments->load.varies_values, "make a third of each value random");
    command
        ->add_option("--spaces", arguments->spaces,
                     "spread the connections over this many spaces, named --space followed by 0, 1, ...")
        ->check(CLI::Range(1, 10000))
        ->needs("--space");
  }
  if (kind == LoadKind::kGet) {
    command->add_flag("--serializable", arguments->load.serializable,
                      "read the member's local state, which may be stale");
  }
  const std::string cas_rules =
      "Writes every key once first. Values are incompressible. Every compare must\n"
      "succeed, so no other client may write the same keys.\n";
  command->footer((kind == LoadKind::kCompareAndPut ? cas_rules : "") +
                  "Each connection keeps --inflight operations in flight. This closed loop hides\n"
                  "stalls from the latency figures; use `bench availability` to measure stalls.\n"
                  "Every response is checked. Exit status is 1 if any was wrong or none succeeded.\n"
                  "Writes keys named bench/..., so use a server whose data is disposable.\n"
                  "Example:\n"
                  "  quorate bench " +
                  name + " --conns 64 --seconds 10 --pids $(pgrep -d, -f 'quorate serve')");
  command->callback(
      [arguments, action, name] { *action = [arguments, name] { return RunOneLoad("bench " + name, *arguments); }; });
}

struct Compare {
  std::vector<std::string> targets;
  std::vector<std::string> ops = {"put", "get"};
  std::vector<int> conns = {1, 64};
  CompareOptions options;
  bool json = false;
};

void PrintCell(const Compare& arguments, const CompareCell& cell, const std::vector<std::vector<LoadReport>>& rounds) {
  const LoadReport& first = MedianRound(rounds[0]);
  Table table({"TARGET", "OPS/S", "RATIO", "P50 MS", "P99 MS", "SERVER CPU US/OP", "RSS MIB", "CLIENT", "OTHER"});
  for (std::size_t i = 0; i < rounds.size(); ++i) {
    const CompareTarget& target = arguments.options.targets[i];
    const LoadReport& median = MedianRound(rounds[i]);
    const double ratio = median.ops > 0 ? first.ops_per_second() / median.ops_per_second() : 0;
    if (arguments.json) {
      JsonObject line;
      line.Add("target", target.name).Add("median", ReportToJson(cell.kind, cell.conns, median, !target.pids.empty()));
      std::vector<JsonObject> all;
      for (const LoadReport& round : rounds[i])
        all.push_back(ReportToJson(cell.kind, cell.conns, round, !target.pids.empty()));
      line.Add("first_to_this_ratio", ratio).Add("rounds", all);
      std::puts(line.Line().c_str());
    } else {
      const auto share = [&](double seconds) { return Number(100 * seconds / median.seconds, 0) + " %"; };
      table.Add({target.name, Number(median.ops_per_second(), 0), i == 0 ? "-" : Number(ratio, 2) + "x",
                 Number(Milliseconds(median.p50_ns), 3), Number(Milliseconds(median.p99_ns), 3),
                 target.pids.empty() ? "-" : Number(median.server_cpu_us_per_op(), 1),
                 target.pids.empty() ? "-" : Number(Mebibytes(median.server_resident_bytes), 1),
                 share(median.client_cpu_seconds), share(median.other_cpu_seconds)});
    }
  }
  if (!arguments.json) {
    std::printf("%s, %d connections\n%s\n", NameOf(cell.kind), cell.conns, table.Text().c_str());
  }
  std::fflush(stdout);
}

int RunComparison(Compare& arguments) {
  if (const Status space = RefuseSelectedSpace("--target"); !space.ok())
    return FailToRun("bench compare", space.message());
  for (const char* name : {"QUORATE_CACERT", "QUORATE_CERT"}) {
    const char* const value = std::getenv(name);
    if (value != nullptr && *value != '\0')
      return FailToRun("bench compare", std::string(name) + " is set, but this command does not use TLS");
  }
  for (const std::string& text : arguments.targets) {
    Result<CompareTarget> target = ParseTarget(text);
    if (!target.ok()) return FailToRun("bench compare", target.status().message());
    arguments.options.targets.push_back(*std::move(target));
  }
  for (const std::string& op : arguments.ops) {
    for (const int conns : arguments.conns) {
      for (const LoadKind kind : {LoadKind::kPut, LoadKind::kGet, LoadKind::kCompareAndPut}) {
        if (op == NameOf(kind)) arguments.options.cells.push_back({kind, conns});
      }
    }
  }
  std::uint64_t wrong = 0;
  const Status status = RunCompare(arguments.options, [&](const CompareCell& cell, const auto& rounds) {
    for (const std::vector<LoadReport>& of_target : rounds) {
      for (const LoadReport& round : of_target) wrong += round.wrong + (round.ops == 0 ? 1 : 0);
    }
    PrintCell(arguments, cell, rounds);
  });
  if (!status.ok()) return FailToRun("bench compare", status.message());
  return wrong > 0 ? kExitRefused : kExitGood;
}

void AddCompare(CLI::App& bench, Action* action) {
  auto arguments = std::make_shared<Compare>();
  CLI::App* command =
      bench.add_subcommand("compare", "Run the same load on several servers in turn, and report medians and ratios.");
  command
      ->add_option("--target", arguments->targets, "server to test, as NAME=host:port,...[@pid,...]; give two or more")
      ->required()
      ->expected(2, 16);
  command->add_option("--ops", arguments->ops, "operations to test: put, get, cas, or several")
      ->delimiter(',')
      ->check(CLI::IsMember({"put", "get", "cas"}))
      ->capture_default_str();
  command->add_option("--conns", arguments->conns, "connection counts to test, like 1,64")
      ->delimiter(',')
      ->check(CLI::Range(1, 10000))
      ->capture_default_str();
  command->add_option("--rounds", arguments->options.rounds, "rounds per test case; the median is reported")
      ->check(CLI::Range(1, 100))
      ->capture_default_str();
  command->add_flag("--json", arguments->json, "print one JSON object per test case and target");
  AddLoadOptions(*command, &arguments->options.load);
  command->footer(
      "RATIO is the first target's throughput divided by this target's. Rounds\n"
      "alternate between the targets.\n"
      "Example:\n"
      "  quorate bench compare --target quorate=127.0.0.1:2379@4711 --target etcd=127.0.0.1:12379@4712");
  command->callback([arguments, action] { *action = [arguments] { return RunComparison(*arguments); }; });
}

struct Availability {
  ConnectionArguments connection;
  AvailabilityOptions options;
};

JsonObject ReportToJson(const AvailabilityReport& report) {
  JsonObject out;
  out.Add("op", "availability").Add("acked", report.Count(WriteOutcome::kAcked));
  out.Add("failed", report.Count(WriteOutcome::kFailed)).Add("unknown", report.Count(WriteOutcome::kUnknown));
  out.Add("never_sent", report.Count(WriteOutcome::kNeverSent));
  out.Add("lost", report.lost).Add("stale", report.stale).Add("altered", report.altered);
  out.Add("unverifiable", report.unverifiable).Add("reused_revisions", report.reused_revisions);
  out.Add("order_violations", report.order_violations);
  out.Add("longest_gap_ms", Milliseconds(report.longest_gap_ns));
  out.Add("p50_ms", Milliseconds(AckPercentileNs(report.writes, 0.5)));
  out.Add("p99_ms", Milliseconds(AckPercentileNs(report.writes, 0.99)));
  if (report.fault_to_end_of_gap_ns) {
    out.Add("fault_to_end_of_gap_ms", Milliseconds(*report.fault_to_end_of_gap_ns));
  }
  std::vector<JsonObject> gaps;
  for (const Gap& gap : report.gaps) {
    JsonObject one;
    one.Add("at_s", Milliseconds(gap.begin_ns - report.begin_ns) / 1000).Add("ms", Milliseconds(gap.length_ns()));
    gaps.push_back(one);
  }
  return out.Add("gaps", gaps).Add("errors", ErrorsToJson(report.errors));
}

void PrintText(const AvailabilityReport& report, const AvailabilityOptions& options) {
  const auto count = [&](WriteOutcome outcome) { return static_cast<unsigned long long>(report.Count(outcome)); };
  std::printf("%zu writes due at %.0f a second\n", report.writes.size(), options.rate);
  std::printf("  acknowledged %llu, refused %llu, outcome unknown %llu, never sent %llu\n", count(WriteOutcome::kAcked),
              count(WriteOutcome::kFailed), count(WriteOutcome::kUnknown), count(WriteOutcome::kNeverSent));
  std::printf("  from due to acknowledged: p50 %.2f ms, p99 %.2f ms\n",
              Milliseconds(AckPercentileNs(report.writes, 0.5)), Milliseconds(AckPercentileNs(report.writes, 0.99)));
  std::printf("  longest time without an acknowledgement %.1f ms; at least %.0f ms: %zu\n",
              Milliseconds(report.longest_gap_ns), options.gap_seconds * 1000, report.gaps.size());
  for (const Gap& gap : report.gaps) {
    std::printf("    at %.3f s: %.1f ms\n", Milliseconds(gap.begin_ns - report.begin_ns) / 1000,
                Milliseconds(gap.length_ns()));
  }
  if (report.fault_to_end_of_gap_ns) {
    std::printf("  from the fault to the next acknowledgement after the longest gap %.1f ms\n",
                Milliseconds(*report.fault_to_end_of_gap_ns));
  }
  for (const auto& [kind, number] : report.errors) {
    std::printf("  error %llu x %s\n", static_cast<unsigned long long>(number), kind.c_str());
  }
  std::printf("  read back: lost %llu, stale %llu, altered %llu, unverifiable %llu\n",
              static_cast<unsigned long long>(report.lost), static_cast<unsigned long long>(report.stale),
              static_cast<unsigned long long>(report.altered), static_cast<unsigned long long>(report.unverifiable));
  std::printf("  revisions: used twice %llu, out of order %llu\n",
              static_cast<unsigned long long>(report.reused_revisions),
              static_cast<unsigned long long>(report.order_violations));
}

int RunAvailabilityCheck(Availability& arguments) {
  Result<std::vector<client::Endpoint>> endpoints = Endpoints(arguments.connection);
  if (!endpoints.ok()) return FailToRun("bench availability", endpoints.status().message());
  if (const Status status = LogIn(arguments.connection, &*endpoints); !status.ok()) {
    return FailToLoad("bench availability", status);
  }
  arguments.options.endpoints = *std::move(endpoints);
  const Result<AvailabilityReport> report = RunAvailability(arguments.options);
  if (!report.ok()) return FailToLoad("bench availability", report.status());
  if (arguments.connection.json) {
    std::puts(ReportToJson(*report).Line().c_str());
  } else {
    PrintText(*report, arguments.options);
  }
  if (!report->good()) return kExitRefused;
  if (report->unverifiable > 0) {
    return FailToRun("bench availability", std::to_string(report->unverifiable) +
                                               " acknowledged writes could not be read back: no healthy cluster for " +
                                               Number(arguments.options.verify_seconds, 0) + " s");
  }
  if (report->Count(WriteOutcome::kAcked) == 0) return FailToRun("bench availability", "no write was acknowledged");
  return kExitGood;
}

void AddAvailability(CLI::App& bench, Action* action) {
  auto arguments = std::make_shared<Availability>();
  AvailabilityOptions& options = arguments->options;
  CLI::App* command = bench.add_subcommand(
      "availability", "Write at a fixed rate while members fail, then verify every acknowledged write.");
  AddEndpointOptions(*command, &arguments->connection);
  command->add_option("--seconds", options.seconds, "duration of the test")
      ->check(CLI::Range(0.1, 86400.0))
      ->capture_default_str();
  command->add_option("--rate", options.rate, "writes per second")
      ->check(CLI::Range(1.0, 100000.0))
      ->capture_default_str();
  command
      ->add_option("--conns", options.conns, "number of connections, spread over the endpoints; 0 = four per endpoint")
      ->check(CLI::Range(0, 10000))
      ->capture_default_str();
  command->add_option("--value-bytes", options.value_bytes, "")->check(CLI::Range(1, 1 << 20))->capture_default_str();
  command->add_option("--timeout", options.timeout_seconds, "abandon a connection if a write takes this long")
      ->check(CLI::Range(0.01, 60.0))
      ->capture_default_str();
  command->add_option("--verify-wait", options.verify_seconds, "stop verifying if no response arrives for this long")
      ->check(CLI::Range(0.1, 3600.0))
      ->capture_default_str();
  command->add_option("--fault-at", options.fault_at_seconds, "time after the start at which to run --fault-command")
      ->check(CLI::Range(0.0, 86400.0))
      ->capture_default_str();
  command->add_option("--fault-command", options.fault_command, "shell command that injects a fault");
  command->add_option("--history", options.history_file, "write one line of JSON per operation to this file");
  command->footer(
      "Each write uses its own key and is sent once. An acknowledged write is lost if\n"
      "linearizable reads never find it. If only a later read finds it, the earlier\n"
      "read was stale.\n"
      "Exit status is 1 for a lost write, a stale read, a changed value, or a duplicate\n"
      "or out-of-order revision. It is 2 if no write was acknowledged, or if the writes\n"
      "could not be read back.\n"
      "Example:\n"
      "  quorate bench availability --endpoints 127.0.0.1:2379,127.0.0.1:2479,127.0.0.1:2579 --seconds 10 \\\n"
      "    --fault-at 3 --fault-command \"kill -9 $PID\"");
  command->callback([arguments, action] { *action = [arguments] { return RunAvailabilityCheck(*arguments); }; });
}

struct Fill {
  ConnectionArguments connection;
  FillOptions options;
};

int RunFilling(Fill& arguments) {
  Result<std::vector<client::Endpoint>> endpoints = Endpoints(arguments.connection);
  if (!endpoints.ok()) return FailToRun("bench fill", endpoints.status().message());
  if (const Status status = LogIn(arguments.connection, &*endpoints); !status.ok()) return Fail("bench fill", status);
  FillOptions& options = arguments.options;
  options.endpoints = *std::move(endpoints);
  if (!arguments.connection.json) {
    options.progress = [all = options.keys * options.rounds](std::uint64_t puts) {
      std::fprintf(stderr, "%llu of %llu puts\n", static_cast<unsigned long long>(puts),
                   static_cast<unsigned long long>(all));
    };
  }
  const Result<FillReport> report = RunFill(options);
  if (!report.ok()) return Fail("bench fill", report.status());
  if (arguments.connection.json) {
    JsonObject line;
    line.Add("op", "fill").Add("puts", report->puts).Add("revisions", report->revisions);
    line.Add("retries", report->retries).Add("seconds", report->seconds);
    std::puts(line.Line().c_str());
  } else {
    std::printf("%llu puts in %llu transactions, %.1f s\n", static_cast<unsigned long long>(report->puts),
                static_cast<unsigned long long>(report->revisions), report->seconds);
  }
  return kExitGood;
}

void AddFill(CLI::App& bench, Action* action) {
  auto arguments = std::make_shared<Fill>();
  FillOptions& options = arguments->options;
  CLI::App* command = bench.add_subcommand("fill", "Fill the store with keys that have incompressible values.");
  AddEndpointOptions(*command, &arguments->connection);
  command->add_option("--conns", options.conns, "number of connections")
      ->check(CLI::Range(1, 1000))
      ->capture_default_str();
  command->add_option("--keys", options.keys, "number of keys")
      ->check(CLI::Range(std::uint64_t{1}, std::uint64_t{1'000'000'000}))
      ->capture_default_str();
  command->add_option("--rounds", options.rounds, "number of times to write each key")
      ->check(CLI::Range(std::uint64_t{1}, std::uint64_t{1'000'000}))
      ->capture_default_str();
  command->add_option("--key-bytes", options.key_bytes, "")->check(CLI::Range(8, 4096))->capture_default_str();
  command->add_option("--value-bytes", options.value_bytes, "")->check(CLI::Range(0, 1 << 20))->capture_default_str();
  command->add_option("--batch", options.batch, "puts per transaction; each transaction is one revision")
      ->check(CLI::Range(1, 128))
      ->capture_default_str();
  command->footer(
      "Prepares a large data set for benchmarks. Uses the same keys as `bench put`.\n"
      "Example:\n"
      "  quorate bench fill --keys 1000000 --rounds 2 --value-bytes 1000");
  command->callback([arguments, action] { *action = [arguments] { return RunFilling(*arguments); }; });
}

}  // namespace

void AddBench(CLI::App& app, Action* action) {
  CLI::App* bench = app.add_subcommand("bench", "Benchmark and check any server that speaks the etcd protocol.");
  bench->require_subcommand(1);
  bench->footer("With --user, a benchmark logs in once. The token must be valid for the whole run.");
  bench->preparse_callback([](std::size_t) { KeepFreedMemory(); });
  AddLoad(*bench, LoadKind::kPut, "Write as fast as the server answers.", action);
  AddLoad(*bench, LoadKind::kGet, "Read as fast as the server answers (linearizably).", action);
  AddLoad(*bench, LoadKind::kCompareAndPut, "Write with transactions that compare the key's mod revision.", action);
  AddAvailability(*bench, action);
  AddCompare(*bench, action);
  AddFill(*bench, action);
  AddFanOut(*bench, action);
  AddDtxLoad(*bench, action);
  AddRangeLoad(*bench, action);
  AddLeaseStorm(*bench, action);
  AddLockLoad(*bench, action);
  AddKubernetesLoad(*bench, action);
  bench->footer("Run `quorate bench COMMAND --help` for details.");
}

}  // namespace quorate::cli
