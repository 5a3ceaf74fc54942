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
#include "cli/etcd_compat/etcd/etcd_help.h"
#include "cli/etcd_compat/etcd/etcd_member.h"
#include "cli/etcd_compat/etcd/etcd_settings.h"
#include "frontend/json/writer.h"
#include "server/node.h"

namespace quorate::cli {
namespace {

constexpr int kBadCommandLine = 2;  // Go's
constexpr int kNotStarted = 1;

// What the server says names the flags of `quorate serve`.
std::string WithEtcdsFlags(std::string text) {
  constexpr std::array<std::pair<std::string_view, std::string_view>, 3> kNames{
      {{"--listen-etcd:", "--listen-client-urls:"},
       {"--listen-peer:", "--listen-peer-urls:"},
       {"--join:", "--initial-cluster-state existing:"}}};
  for (const auto& [ours, etcds] : kNames) {
    const std::size_t at = text.find(ours);
    if (at != std::string::npos) text.replace(at, ours.size(), etcds);
  }
  return text;
}

int Refuse(const std::string& why) {
  LogError("failed to verify flags: " + why);
  return kNotStarted;
}

void PutText(const std::string& text, std::FILE* to) {
  std::fputs(text.c_str(), to);
}

// As etcd, which dies of the signal that stopped it, unless it is the first process of a container.
int EndBy(int signal) {
  if (signal == 0 || ::getpid() == 1) return 0;
  std::signal(signal, SIG_DFL);
  std::raise(signal);
  return 0;
}

int RunMember(const EtcdMember& member) {
  const Status logs = SetUpLog(member.config.log);
  if (!logs.ok()) return Refuse("--log-outputs: " + logs.message());
  for (const std::string& remark : member.remarks) LogWarn(remark);
  int signal = 0;
  server::NodeParts parts;
  parts.on_signal = [&signal](int which) { signal = which; };
  const Status ended = server::RunNode(member.config, parts);
  if (ended.ok()) return EndBy(signal);
  LogError("failed to start etcd: " + WithEtcdsFlags(ended.message()));
  return kNotStarted;
}

}  // namespace

int EtcdMain(int argc, char** argv) {
  // As etcd's, until the flags have been read.
  const Status logs = SetUpLog({.append_json = frontend::json::AppendString});
  if (!logs.ok()) return Refuse(logs.message());
  const std::vector<std::string> words(argv + 1, argv + argc);
  if (!words.empty() && (words[0] == "gateway" || words[0] == "grpc-proxy")) {
    return Refuse("there is no `etcd " + words[0] + "` here: etcd's own works in front of Quorate's members");
  }
  const Result<EtcdArguments> arguments = ReadEtcdArguments(words);
  if (!arguments.ok()) {
    PutText(arguments.status().message() + "\n" + EtcdUsage(), stderr);
    return kBadCommandLine;
  }
  if (arguments->help) {
    PutText(EtcdUsage(), stderr);
    PutText(EtcdHelp(), stdout);
    return 0;
  }
  if (!arguments->rest.empty()) return Refuse("'" + arguments->rest[0] + "' is not a valid flag");
  const auto version = arguments->flags.find("version");
  if (version != arguments->flags.end() && *ParseSwitch(version->second)) {
    PutText(EtcdVersionText(), stdout);
    return 0;
  }
  std::vector<std::string> environment;
  for (char** variable = environ; *variable != nullptr; ++variable) environment.emplace_back(*variable);
  const Result<EtcdSettings> settings = GatherEtcdSettings(*arguments, environment);
  if (!settings.ok()) return Refuse(settings.status().message());
  const Result<EtcdMember> member = ConfigureEtcdMember(*settings);
  return member.ok() ? RunMember(*member) : Refuse(member.status().message());
}

}  // namespace quorate::cli
