// `quorate import etcd`.
#include <CLI/CLI.hpp>
#include <cstdio>
#include <memory>
#include <string>

#include "cli/common/connection.h"
#include "cli/common/interrupt.h"
#include "cli/common/json.h"
#include "cli/import/commands.h"
#include "cli/import/importer.h"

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

void Print(const ImportArguments& arguments, const ImportReport& report) {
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
  Print(arguments, *report);
  return kExitGood;
}

}  // namespace

void AddImport(CLI::App& app, Action* action) {
  CLI::App* import = app.add_subcommand("import", "Take over the data of another server.");
  import->require_subcommand(1);
  auto arguments = std::make_shared<ImportArguments>();
  CLI::App* etcd = import->add_subcommand("etcd", "Copy a live etcd into a running cluster, and follow it.");
  etcd->add_option("ENDPOINT", arguments->from.endpoints, "of the etcd that is copied: host:port,...")->required();
  etcd->add_option("--to,--endpoints", arguments->to.endpoints, "members of the cluster that takes it: host:port,...")
      ->envname("QUORATE_ENDPOINTS")
      ->capture_default_str();
  etcd->add_option("--prefix", arguments->options.prefix, "only the keys that begin with it");
  etcd->add_flag("--force", arguments->options.force, "replace what the destination holds there");
  etcd->add_flag("--once", arguments->options.once, "end when it has caught up, instead of at Ctrl-C");
  etcd->add_option("--patience", arguments->options.patience_seconds, "how long a server may be away")
      ->check(CLI::Range(1.0, 86400.0))
      ->capture_default_str();
  etcd->add_option("--timeout", arguments->to.timeout_seconds, "seconds for one call")
      ->check(CLI::Range(0.001, 86400.0))
      ->capture_default_str();
  etcd->add_flag("--json", arguments->to.json, "one JSON object in the end, for scripts");
  AddFenceOptions(*etcd, &arguments->to.fence);
  AddSpaceOption(*etcd, "", &arguments->to);
  AddSpaceOption(*etcd, "from-", &arguments->from);
  AddSecurityOptions(*etcd, "", &arguments->to);
  AddSecurityOptions(*etcd, "from-", &arguments->from);
  etcd->footer(
      "Copies all keys as of one revision, then follows the changes. Ctrl-C, when nobody writes to the source any "
      "more,\n"
      "lets it catch up and compares both sides key by key; exit status 0 says that they are equal. Leases keep their "
      "ids\n"
      "and what they have left, and are renewed while their owners renew them at the source. A second Ctrl-C breaks "
      "off.\n"
      "Not copied: users and roles, alarms, members, history; create and mod revisions and versions are new.\n"
      "Examples:\n"
      "  quorate import etcd 10.0.0.9:2379 --to 10.0.0.1:2379,10.0.0.2:2379\n"
      "  quorate import etcd 10.0.0.9:2379 --prefix /registry/ --once --json");
  etcd->callback([arguments, action] {
    arguments->from.timeout_seconds = arguments->to.timeout_seconds;
    *action = [arguments] { return RunImport(*arguments); };
  });
}

}  // namespace quorate::cli
