// Implements `quorate doctor`: defines its flags, chooses the members and files to inspect, and sets the exit status.
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <utility>

#include "base/quantities.h"
#include "base/time_units.h"
#include "cli/admin/commands.h"
#include "cli/admin/doctor/gather.h"
#include "cli/admin/doctor/print.h"
#include "cli/common/connection_flags.h"
#include "client/retry.h"
#include "env/posix/posix_clock.h"
#include "monitor/health/host_probes.h"
#include "node/config/zoo_cfg.h"
#include "toolkit/blocking_http.h"
#include "toolkit/settings.h"

namespace quorate::cli {
namespace doctor {
namespace {

constexpr const char* kPackagedConfig = "/etc/quorate/quorate.toml";

struct DoctorArguments {
  ConnectionArguments connection;
  bool endpoints_given = false;
  std::string data_dir;
  std::string config_file;
  std::string backups;
  std::string ignore;
  std::int64_t backup_age_seconds = health::kBackupAgeSeconds;
};

// Loads the local member's configuration as `quorate serve` would. If the command line names no target, the packaged
// configuration file is used. Returns nullopt if there is no file to load.
Result<std::optional<server::ServeConfig>> LoadLocalConfig(const DoctorArguments& arguments) {
  std::string file = arguments.config_file;
  const bool target_given = arguments.endpoints_given || !arguments.data_dir.empty() || !file.empty();
  if (!target_given && ::access(kPackagedConfig, R_OK) == 0) file = kPackagedConfig;
  if (file.empty()) return std::optional<server::ServeConfig>();
  Settings settings;
  RETURN_IF_ERROR(LoadSettings(file, &settings));
  ASSIGN_OR_RETURN(server::ServeConfig config, server::Validate(settings.flags));
  return std::optional(std::move(config));
}

// Prefers the admin port, which has no TLS and therefore responds even if the certificates are broken.
std::vector<std::string> LocalMemberUrls(const server::ServeConfig& config) {
  if (config.listen_admin.port == 0) return config.advertise_etcd;
  return {server::ClientAddress{config.listen_admin}.ToUrl()};
}

// Returns the connection to the local member's admin socket, or nullopt if no member accepts this user there.
std::optional<ConnectionArguments> FindAdminSocket(const std::string& data_dir, ConnectionArguments connection) {
  UseAdminSocket(data_dir, &connection);
  const client::Endpoint socket{connection.endpoints};
  const bool responds = SendHttp(socket, {"GET", "/livez", ""}, connection.timeout_seconds).ok();
  return responds ? std::optional(std::move(connection)) : std::nullopt;
}

bool AnyMemberResponded(const std::vector<ProbeResult>& probes) {
  return std::any_of(probes.begin(), probes.end(), [](const ProbeResult& probe) { return !probe.reports.empty(); });
}

void InspectLocalMember(const DoctorArguments& arguments, const std::optional<server::ServeConfig>& config,
                        Facts* facts) {
  LocalMember local = ReadDataDirectory(arguments.data_dir.empty() ? config->data_dir : arguments.data_dir);
  if (!arguments.endpoints_given && !AnyMemberResponded(facts->probes))
    ProbeDefaultClientPorts(local, arguments.connection, &facts->probes);
  const bool answered = AnyMemberResponded(facts->probes);
  // An unreadable data directory is no problem if a member responded and --data-dir was not given. The user does not
  // need to be root in that case.
  if (answered && arguments.data_dir.empty() && local.state == LocalMember::State::kUnreadable) return;
  if (!answered) ProbePeerPorts(arguments.connection.timeout_seconds, &local);
  health::CertificateScanner scanner;
  if (config) scanner.AddMember(config->etcd_tls, config->peer_tls);
  local.report.certificates = scanner.Scan();
  local.report.wall_ms = facts->wall_ms;
  facts->local = std::move(local);
}

Result<Facts> GatherFacts(const DoctorArguments& arguments) {
  ASSIGN_OR_RETURN(const std::vector<client::Endpoint> endpoints, Endpoints(arguments.connection));
  ASSIGN_OR_RETURN(const std::optional<server::ServeConfig> config, LoadLocalConfig(arguments));
  const bool inspect_local = config || !arguments.data_dir.empty();
  std::vector<std::string> user_urls;
  if (arguments.endpoints_given || !inspect_local) {
    for (const client::Endpoint& endpoint : endpoints) user_urls.push_back(endpoint.Url());
  }

  Facts facts;
  facts.wall_ms = NsToMs(env::PosixClock().WallNs());
  facts.in_pod = std::getenv("POD_NAMESPACE") != nullptr && std::getenv("QUORATE_ADVERTISE_PEER") != nullptr;
  std::vector<std::string> local_urls = config ? LocalMemberUrls(*config) : std::vector<std::string>();
  std::optional<ConnectionArguments> socket;
  if (inspect_local && !arguments.endpoints_given)
    socket = FindAdminSocket(arguments.data_dir.empty() ? config->data_dir : arguments.data_dir, arguments.connection);
  if (socket) local_urls.push_back(socket->endpoints);
  facts.probes = ProbeMembers(user_urls, local_urls, arguments.connection);
  facts.needs_admin_socket = socket && std::ranges::any_of(facts.probes, [&socket](const ProbeResult& probe) {
                               if (probe.url != socket->endpoints || probe.reports.empty()) return false;
                               const health::MemberStatus* self =
                                   probe.reports.front().FindMember(probe.reports.front().id);
                               return self != nullptr && self->client_url.empty();
                             });
  if (const auto& tls = endpoints.front().tls) {
    health::CertificateScanner scanner;
    scanner.Add(tls->options(), "--cert", "--cacert");
    facts.certificates = scanner.Scan();
  }
  if (inspect_local) InspectLocalMember(arguments, config, &facts);
  if (!arguments.backups.empty())
    facts.backups = BackupFolder{arguments.backups, server::ListBackupFiles(arguments.backups)};
  ASSIGN_OR_RETURN(facts.spaces, DiagnoseSpaces(facts, socket.value_or(arguments.connection)));
  if (arguments.connection.space.empty()) return facts;
  for (ProbeResult& probe : facts.probes) {
    for (health::HealthReport& report : probe.reports) report.access.KeepOnly(arguments.connection.space);
  }
  return facts;
}

// Returns true if the cluster or a space may only be electing a leader. The caller then gathers the facts again after a
// second, so that a routine election raises no alert.
bool ElectionMayBeInProgress(const Facts& facts) {
  if (health::VerdictOf(facts.spaces) == "critical") return true;
  return std::any_of(facts.probes.begin(), facts.probes.end(), [](const ProbeResult& probe) {
    return !probe.reports.empty() && !health::ClusterHealth({probe.reports.front()}).best_report().leader &&
           probe.reports.front().leaderless_seconds == 0;
  });
}

int RunDoctor(const DoctorArguments& arguments) {
  DiagnoseOptions options{arguments.backup_age_seconds};
  const std::vector<std::string>& checks = health::CheckNames();
  for (const std::string_view check : SplitList(arguments.ignore)) {
    if (std::find(checks.begin(), checks.end(), check) == checks.end()) {
      return FailToRun("doctor", health::Concat("--ignore: there is no check \"", check, "\"; the checks are ",
                                                health::FormatNames(checks)));
    }
    options.ignored_checks.emplace_back(check);
  }
  client::Retry retry({.pause = std::chrono::seconds(1), .attempts_max = 2});
  Result<Facts> facts = GatherFacts(arguments);
  while (facts.ok() && ElectionMayBeInProgress(*facts) && retry.Pause()) facts = GatherFacts(arguments);
  if (!facts.ok()) return FailToRun("doctor", facts.status().message());
  Diagnosis diagnosis = DiagnoseFacts(*facts, options);
  NameLargestPrefixes(*facts, &diagnosis.findings);
  NameBusiestSpaces(*facts, &diagnosis.findings);
  std::fputs((arguments.connection.json ? FormatAsJsonLine(diagnosis) : FormatAsText(diagnosis)).c_str(), stdout);
  return diagnosis.findings.empty() ? kExitGood : static_cast<int>(diagnosis.findings.front().severity);
}

}  // namespace
}  // namespace doctor

void AddDoctor(CLI::App& app, Action* action) {
  auto arguments = std::make_shared<doctor::DoctorArguments>();
  CLI::App* command =
      app.add_subcommand("doctor", "Diagnose the cluster's problems, rate their severity and suggest fixes.");
  AddConnectionOptions(*command, &arguments->connection);
  command->add_option("--data-dir", arguments->data_dir, "data directory of the local member, which may be stopped")
      ->envname("QUORATE_DATA_DIR");
  command
      ->add_option("--config", arguments->config_file,
                   "config file of the local member, to find its directory, ports and certificates")
      ->envname("QUORATE_CONFIG");
  command->add_option("--backups", arguments->backups,
                      "backup directory to check (default: use the last backup time that members report)");
  command->add_option("--backup-age", arguments->backup_age_seconds, "maximum age of the newest backup (default 26h)");
  command->add_option("--ignore", arguments->ignore, "checks whose notes and warnings to hide: backup,one-place,...");
  command->footer(
      "One client or admin endpoint is enough: the other members are discovered. If no\n"
      "member is given, the command reads /etc/quorate/quorate.toml if it exists. It\n"
      "changes nothing.\n"
      "Exit status: 0 healthy, 1 warning, 2 critical or no member reachable.\n"
      "The checks are described in docs/reference/checks.md.\n"
      "Examples:\n"
      "  quorate doctor --endpoints 10.0.0.1:2379 --backups /backup/quorate\n"
      "  quorate doctor --data-dir /var/lib/quorate");
  command->callback([arguments, command, action] {
    if (!arguments->data_dir.empty()) arguments->data_dir = server::zookeeper::MemberDirectoryOf(arguments->data_dir);
    arguments->endpoints_given = command->count("--endpoints") > 0;
    *action = [arguments] { return doctor::RunDoctor(*arguments); };
  });
}

}  // namespace quorate::cli
