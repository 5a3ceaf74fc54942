// `quorate import etcd` and `quorate make-mirror`.
#include <CLI/CLI.hpp>
#include <cstdio>
#include <memory>
#include <string>

#include "cli/common/connection_flags.h"
#include "cli/import/commands.h"
#include "import/importer.h"
#include "import/mirror.h"
#include "toolkit/connection.h"
#include "toolkit/interrupt.h"
#include "toolkit/json.h"

namespace quorate::cli {
namespace {

struct ImportArguments {
  ConnectionArguments to;
  ConnectionArguments from;
  ImportOptions options;
};

constexpr const char* kNotCopied =
    "Not copied: users and roles, alarms, members, and the history of the keys. Create and mod revisions and versions "
    "are\n"
    "the destination's own, so that a client that keeps revisions must read again after the switch.\n";

void PrintReport(const ImportArguments& arguments, const ImportReport& report) {
  if (arguments.to.json) {
    JsonObject line;
    line.Add("keys", report.keys)
        .Add("bytes", report.bytes)
        .Add("leases", report.leases)
        .Add("changes", report.changes);
    line.Add("listings", report.listings).Add("source_revision", report.source_revision);
    line.Add("destination_revision", report.destination_revision).Add("sha256", report.hash);
    std::puts(line.Line().c_str());
    return;
  }
  std::printf("Both sides hold the same %llu keys (%llu bytes) and %llu leases: SHA-256 %s\n",
              static_cast<unsigned long long>(report.keys), static_cast<unsigned long long>(report.bytes),
              static_cast<unsigned long long>(report.leases), report.hash.c_str());
  std::printf("The source's revision %lld is the destination's revision %lld; %llu changes were followed.\n",
              static_cast<long long>(report.source_revision), static_cast<long long>(report.destination_revision),
              static_cast<unsigned long long>(report.changes));
  std::fputs(kNotCopied, stdout);
}

Status Resolve(const ConnectionArguments& arguments, std::vector<client::Endpoint>* endpoints,
               client::ClientOptions* options) {
  Result<std::vector<client::Endpoint>> parsed = Endpoints(arguments);
  if (!parsed.ok()) return parsed.status();
  *endpoints = *std::move(parsed);
  Result<client::ClientOptions> found = OptionsOf(arguments);
  if (!found.ok()) return found.status();
  *options = *std::move(found);
  return Status::Ok();
}

int RunImport(const ImportArguments& arguments) {
  ImportOptions options = arguments.options;
  Status sides = Resolve(arguments.from, &options.from, &options.from_client);
  if (sides.ok()) sides = Resolve(arguments.to, &options.to, &options.to_client);
  if (!sides.ok()) return FailToRun("import etcd", sides.message());
  CatchInterrupts();
  Importer importer(options);
  const Result<ImportReport> report = importer.Run();
  if (!report.ok()) return Fail("import etcd", report.status());
  PrintReport(arguments, *report);
  return kExitGood;
}

}  // namespace

void AddImport(CLI::App& app, Action* action) {
  CLI::App* import = app.add_subcommand("import", "Import data from etcd, ZooKeeper or Consul.");
  import->require_subcommand(1);
  auto arguments = std::make_shared<ImportArguments>();
  CLI::App* etcd = import->add_subcommand("etcd", "Copy a live etcd into a running cluster, and follow its changes.");
  etcd->add_option("ENDPOINT", arguments->from.endpoints, "endpoints of the source etcd: host:port,...")->required();
  etcd->add_option("--to,--endpoints", arguments->to.endpoints, "members of the destination cluster: host:port,...")
      ->envname("QUORATE_ENDPOINTS")
      ->capture_default_str();
  etcd->add_option("--prefix", arguments->options.prefix, "copy only the keys with this prefix");
  etcd->add_flag("--force", arguments->options.force,
                 "overwrite the destination's keys in the copied range, and delete those not in the source");
  etcd->add_flag("--once", arguments->options.once, "exit once caught up, instead of waiting for Ctrl-C");
  etcd->add_flag("--drop-unsupported", arguments->options.drop_unsupported,
                 "import even if the destination lacks the source's users, roles or authentication");
  etcd->add_option("--patience", arguments->options.patience_seconds, "how long to retry an unreachable server")
      ->check(CLI::Range(1.0, 86400.0))
      ->capture_default_str();
  etcd->add_option("--timeout", arguments->to.timeout_seconds, "timeout for one call")
      ->check(CLI::Range(0.001, 86400.0))
      ->capture_default_str();
  etcd->add_flag("--json", arguments->to.json, "print one JSON object at the end");
  AddFenceOptions(*etcd, &arguments->to.fence);
  AddSpaceOption(*etcd, "", &arguments->to);
  AddSpaceOption(*etcd, "from-", &arguments->from);
  AddSecurityOptions(*etcd, "", &arguments->to);
  AddSecurityOptions(*etcd, "from-", &arguments->from);
  etcd->footer(
      "Copies all keys at one revision, then follows changes. To finish, stop all\n"
      "writes to the source and press Ctrl-C. The import then catches up, waits until\n"
      "the source is idle, and compares both sides key by key. Exit status 0 means that\n"
      "they are equal. A second Ctrl-C aborts.\n"
      "Leases keep their IDs and TTLs, and last as long as their owners renew them at\n"
      "the source.\n"
      "Users and roles are not copied, so create them in the destination first. Alarms,\n"
      "members and history are not copied either. Keys get new revisions and versions.\n"
      "Examples:\n"
      "  quorate import etcd 10.0.0.9:2379 --to 10.0.0.1:2379,10.0.0.2:2379\n"
      "  quorate import etcd 10.0.0.9:2379 --prefix /registry/ --once --json");
  etcd->callback([arguments, action] {
    arguments->from.timeout_seconds = arguments->to.timeout_seconds;
    *action = [arguments] { return RunImport(*arguments); };
  });
}

void AddMirror(CLI::App& app, Action* action) {
  auto arguments = std::make_shared<MirrorArguments>();
  CLI::App* command = app.add_subcommand("make-mirror", "Copy keys to another cluster, and keep mirroring changes.");
  command->add_option("DESTINATION", arguments->to.endpoints, "members of the destination cluster: host:port,...")
      ->required();
  command->add_option("--prefix", arguments->prefix, "copy only the keys with this prefix");
  command->add_option("--dest-prefix", arguments->to_prefix, "replace --prefix with this prefix in the destination");
  command->add_flag("--no-dest-prefix", arguments->strip_prefix, "remove --prefix from the keys in the destination");
  command->add_option("--rev", arguments->revision, "copy only changes from this revision on; 0 = copy all keys first")
      ->check(CLI::Range(std::int64_t{0}, std::int64_t{INT64_MAX}));
  AddConnectionOptions(*command, &arguments->from);
  AddSpaceOption(*command, "dest-", &arguments->to);
  AddSecurityOptions(*command, "dest-", &arguments->to);
  command->footer(
      "Runs until Ctrl-C, and prints the number of keys written every 30 seconds.\n"
      "Leases are not copied: keys stay in the destination until they are deleted in\n"
      "the source. `quorate import etcd` also copies leases, and compares both sides at\n"
      "the end.\n"
      "Examples:\n"
      "  quorate make-mirror --prefix /config/ 10.0.1.1:2379\n"
      "  quorate make-mirror --prefix /config/ --dest-prefix /paris/config/ 10.0.1.1:2379");
  command->callback([arguments, action] {
    arguments->to.timeout_seconds = arguments->from.timeout_seconds;
    *action = [arguments] { return RunMirror(*arguments); };
  });
}

}  // namespace quorate::cli
