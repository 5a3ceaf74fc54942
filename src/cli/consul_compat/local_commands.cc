// Implements the commands of `consul` that contact no agent.
#include <cstdio>

#include "agent/config/agent_flags.h"
#include "agent/config/load_config.h"
#include "agent/config/reported_version.h"
#include "agent/server/run_agent.h"
#include "base/version.h"
#include "cli/consul_compat/command.h"
#include "env/posix/os_random.h"
#include "toolkit/json.h"
#include "toolkit/output.h"

namespace quorate::cli::consul {
namespace {

// The check before a switch. `consul validate` must not fail for these settings, because unit files run it at each
// start.
int DryRunConsulAgent(const ConsulConfig& config) {
  for (const std::string& warning : config.warnings) FailConsulCommand(Printable(warning));
  const std::string objections = server::DescribeForDryRun(config.agent.ignored_settings);
  std::fputs(objections.empty() ? "verdict: this agent can be switched\n" : objections.c_str(), stdout);
  return objections.empty() ? 0 : 1;
}

int RunConsulAgentCommand(const GoArguments& arguments) {
  const Result<ConsulConfig> config = LoadConsulConfig(arguments, LoadPurpose::kStart);
  if (config.ok() && arguments.IsOn("dry-run")) return DryRunConsulAgent(*config);
  const Status status = config.ok() ? RunConsulAgent(*config) : config.status();
  return status.ok() ? 0 : FailConsulCommand("==> " + Printable(status.message()));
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

std::vector<ConsulCommand> LocalConsulCommands() {
  return {{"agent", "", "Run a server or a client agent.", ConsulAgentFlags(), RunConsulAgentCommand},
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
