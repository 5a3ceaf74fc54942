// Implements the commands of `consul` that work on this host, rather than through an agent's API.
#include <cstdio>

#include "agent/config/agent_flags.h"
#include "agent/config/load_config.h"
#include "agent/config/reported_version.h"
#include "base/quantities.h"
#include "base/version.h"
#include "cli/consul_compat/api_client.h"
#include "cli/consul_compat/command.h"
#include "cli/consul_compat/switching/consul_process.h"
#include "cli/consul_compat/switching/dry_run.h"
#include "cli/consul_compat/switching/preparation.h"
#include "cli/consul_compat/switching/supervisor.h"
#include "env/posix/os_random.h"
#include "toolkit/json.h"
#include "toolkit/output.h"

namespace quorate::cli::consul {
namespace {

int FailAgent(const Status& status) {
  return FailConsulCommand("==> " + Printable(status.message()));
}

int RunConsulAgentCommand(const GoArguments& arguments, const std::vector<std::string>& consul_command) {
  const Result<ConsulConfig> config = LoadConsulConfig(arguments, LoadPurpose::kStart);
  if (!config.ok() && !consul_command.empty() && MayStillRunConsul(arguments))
    return RunConsulDespite(config.status(), consul_command);
  if (!config.ok()) return FailAgent(config.status());

  if (arguments.IsOn("dry-run")) {
    const Result<std::string> token = ConsulApiToken(arguments);
    return token.ok() ? DryRunConsulAgent(*config, *token) : FailAgent(token.status());
  }
  const Result<int> status = SuperviseAgent(*config, consul_command);
  return status.ok() ? *status : FailAgent(status.status());
}

std::vector<GoFlag> ConsulPrepareFlags() {
  std::vector<GoFlag> flags = ConsulAgentFlags();
  std::erase_if(flags, [](const GoFlag& flag) { return flag.name == "dry-run"; });
  flags.insert(flags.begin(),
               {{"token-file", false, "Read a management token from this file (or set CONSUL_HTTP_TOKEN)."},
                {"port-offset", false, "Until the switch, add this to the server port and the LAN port (default 10)."},
                {"drop-unsupported", true, "Switch even if Consul has fields or records that cannot be kept."}});
  return flags;
}

int RunConsulPrepare(const GoArguments& arguments) {
  const Result<ConsulConfig> config = LoadConsulConfig(arguments, LoadPurpose::kStart);
  const Result<std::string> token = ConsulApiToken(arguments);
  if (!config.ok() || !token.ok()) return FailAgent(config.ok() ? token.status() : config.status());
  const auto offset = ParseInteger<std::uint16_t>(arguments.Find("port-offset").value_or("10"));
  if (!offset || *offset == 0) return FailConsulCommand("-port-offset must be a positive number");
  if (const std::string objections = server::DescribeForDryRun(config->agent.ignored_settings); !objections.empty())
    return FailConsulCommand(std::string(Trim(objections)));

  const Status switched = PrepareServer(*config, {*token, *offset, arguments.IsOn("drop-unsupported")});
  if (!switched.ok()) return FailConsulCommand("Not switched: " + Printable(switched.message()) + ".");
  PrintLine("Switched on this host. If the service does not run here, start it now.");
  return 0;
}

int RunConsulValidate(const GoArguments& arguments) {
  if (arguments.positional.empty()) return FailConsulCommand("Must specify at least one config file or directory");
  GoArguments agent_arguments;
  agent_arguments.flags.push_back({"config-format", arguments.Text("config-format")});
  for (const std::string& path : arguments.positional) agent_arguments.flags.push_back({"config-file", path});
  const Result<ConsulConfig> config = LoadConsulConfig(agent_arguments, LoadPurpose::kValidate);
  if (!config.ok()) return FailConsulCommand("Config validation failed: " + Printable(config.status().message()));
  if (arguments.IsOn("quiet")) return 0;
  for (const std::string& warning : config->warnings) FailConsulCommand(Printable(warning));
  PrintLine("Configuration is valid!");
  return 0;
}

int RunConsulKeygen(const GoArguments&) {
  env::OsRandom random;
  std::string key(32, '\0');
  for (char& byte : key) byte = static_cast<char>(random.Next());
  PrintLine(Base64(key));
  return 0;
}

// Scripts parse the first line, so it names a version of Consul.
int RunConsulVersion(const GoArguments& arguments) {
  const std::string format = arguments.Find("format").value_or("pretty");
  const Result<std::string> reported = ReportedConsulVersion();
  if (!reported.ok()) return FailConsulCommand(reported.status().message());

  const std::string& version = *reported;
  if (format == "pretty") {
    PrintLine("Consul v" + version + "\nProtocol 2 spoken by default, understands 2 to 3\nQuorate " +
              VersionAndCommit());
  } else if (format == "json") {
    PrintLine(R"({"Version": ")" + version + R"(", "Revision": "", "Prerelease": "", )" +
              R"("RPC": {"Default": 2, "Min": 2, "Max": 3}, "Quorate": ")" + std::string(Version()) + "\"}");
  } else {
    return FailConsulCommand("Unknown format: " + format);
  }
  return 0;
}

}  // namespace

int RunConsulDespite(const Status& refusal, const std::vector<std::string>& consul_command) {
  FailConsulCommand("Consul runs, but this host will not follow a switch to Quorate: " + Printable(refusal.message()));
  return FailAgent(ExecuteConsul(consul_command));
}

std::vector<ConsulCommand> LocalConsulCommands(const std::vector<std::string>& consul_command) {
  return {{"agent", "", "Run a server or a client agent.", ConsulAgentFlags(),
           std::bind_back(RunConsulAgentCommand, consul_command)},
          {"prepare", "", "Copy a running Consul server's data, so that a restart switches it.", ConsulPrepareFlags(),
           RunConsulPrepare},
          {"keygen", "", "Print a new key for the setting encrypt.", {}, RunConsulKeygen},
          {"validate",
           "FILE_OR_DIRECTORY...",
           "Validate a complete configuration without starting an agent.",
           {{"config-format", false, "Read all files as hcl or as json, whatever their names."},
            {"quiet", true, "Print nothing if the configuration is valid."}},
           RunConsulValidate},
          {"version", "", "Print the version.", {{"format", false, "Print as pretty or as json."}}, RunConsulVersion}};
}

}  // namespace quorate::cli::consul
