#include "cli/etcd_compat/etcd/etcd_main.h"

#include <unistd.h>

#include <array>
#include <csignal>
#include <cstdio>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/log.h"
#include "base/log_setup.h"
#include "base/quantities.h"
#include "cli/etcd_compat/etcd/etcd_check.h"
#include "cli/etcd_compat/etcd/etcd_help.h"
#include "cli/etcd_compat/etcd/etcd_member.h"
#include "cli/etcd_compat/etcd/etcd_settings.h"
#include "server/node.h"

namespace quorate::cli {
namespace {

constexpr int kEtcdExitBadCommandLine = 2;  // As in Go's flag package.
constexpr int kEtcdExitNotStarted = 1;

// The server's errors name the flags of `quorate serve`. This replaces them with the etcd flags that the user gave.
std::string TranslateFlagNamesToEtcd(std::string text) {
  constexpr std::array<std::pair<std::string_view, std::string_view>, 3> kNames{
      {{"--listen-etcd:", "--listen-client-urls:"},
       {"--listen-peer:", "--listen-peer-urls:"},
       {"--join:", "--initial-cluster-state existing:"}}};
  for (const auto& [serve_flag, etcd_flag] : kNames) {
    const std::size_t pos = text.find(serve_flag);
    if (pos != std::string::npos) text.replace(pos, serve_flag.size(), etcd_flag);
  }
  return text;
}

int RejectEtcdFlags(const std::string& reason) {
  LogError("failed to verify flags: " + reason);
  return kEtcdExitNotStarted;
}

void PutText(const std::string& text, std::FILE* stream) {
  std::fputs(text.c_str(), stream);
}

// Like etcd, exits by the signal that stopped the server, unless this is the init process of a container.
int ReraiseSignal(int signal) {
  if (signal == 0 || ::getpid() == 1) return 0;
  std::signal(signal, SIG_DFL);
  std::raise(signal);
  return 0;
}

int RunEtcdMember(const EtcdMember& member) {
  const Status log_status = SetUpLog(member.config.log);
  if (!log_status.ok()) return RejectEtcdFlags("--log-outputs: " + log_status.message());
  for (const std::string& warning : member.warnings) LogWarn(warning);
  int signal = 0;
  const Status result = server::RunNode(member.config, {}, &signal);
  if (result.ok()) return ReraiseSignal(signal);
  LogError("failed to start etcd: " + TranslateFlagNamesToEtcd(result.message()));
  return kEtcdExitNotStarted;
}

}  // namespace

int EtcdMain(int argc, char** argv) {
  // Log in etcd's default format until the flags have been read.
  const Status log_status = SetUpLog({.json = true});
  if (!log_status.ok()) return RejectEtcdFlags(log_status.message());
  const std::vector<std::string> args(argv + 1, argv + argc);
  if (!args.empty() && (args[0] == "gateway" || args[0] == "grpc-proxy")) {
    return RejectEtcdFlags(
        "`etcd " + args[0] +
        "` is not included: keep etcd's own binary or image for it, which works with Quorate's members");
  }
  const Result<EtcdArguments> arguments = ReadEtcdArguments(args);
  if (!arguments.ok()) {
    PutText(arguments.status().message() + "\n" + EtcdUsage(), stderr);
    return kEtcdExitBadCommandLine;
  }
  if (arguments->help) {
    PutText(EtcdUsage(), stderr);
    PutText(EtcdHelp(), stdout);
    return 0;
  }
  if (!arguments->positional.empty()) return RejectEtcdFlags("'" + arguments->positional[0] + "' is not a valid flag");
  const auto version = arguments->flags.find("version");
  if (version != arguments->flags.end() && *ParseBoolValue(version->second)) {
    PutText(EtcdVersionText(), stdout);
    return 0;
  }
  std::vector<std::string> environment;
  for (char** variable = environ; *variable != nullptr; ++variable) environment.emplace_back(*variable);
  if (arguments->check_config) return CheckEtcdConfig(*arguments, environment);
  const Result<EtcdSettings> settings = GatherEtcdSettings(*arguments, environment);
  if (!settings.ok()) return RejectEtcdFlags(settings.status().message());
  const Result<EtcdMember> member = ConfigureEtcdMember(*settings);
  if (!member.ok()) return RejectEtcdFlags(member.status().message());
  return arguments->dry_run ? DryRunSwitch(*member) : RunEtcdMember(*member);
}

}  // namespace quorate::cli
