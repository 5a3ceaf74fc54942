// Implements `quorate upgrade`, which checks and runs a rolling upgrade. `finish` raises the feature level, after which
// builds that do not support that level no longer start.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <memory>
#include <string>
#include <vector>

#include "base/quantities.h"
#include "base/time_units.h"
#include "cli/admin/commands.h"
#include "cli/admin/upgrade/rollout.h"
#include "cli/common/connection_flags.h"
#include "cli/common/start_command.h"
#include "cli/common/subprocess.h"
#include "client/error_reasons.h"
#include "env/posix/posix_clock.h"
#include "toolkit/json.h"
#include "toolkit/output.h"
#include "toolkit/program_name.h"
#include "toolkit/table.h"

namespace quorate::cli {
namespace {

constexpr double kRestartTimeoutSeconds = 300;

struct UpgradeArguments : ConnectionArguments {
  double wait_seconds = 0;
  const std::vector<std::string>* command = nullptr;
};

std::string LevelRiseTime(const Rollout& rollout) {
  return FormatTime(env::PosixClock().WallNs() + static_cast<std::int64_t>(*rollout.level_rise_in_seconds * kSecond));
}

std::string NextStepText(const Rollout& rollout) {
  if (const Rollout::Member* unhealthy = rollout.FirstUnhealthy())
    return "Not safe: do not stop another member until " + QuoteForShell(unhealthy->name) + " is healthy.";
  const Rollout::Member* outdated = rollout.FirstOutdated();
  const auto voters =
      std::count_if(rollout.members.begin(), rollout.members.end(), [](const auto& member) { return member.is_voter; });
  return (outdated == nullptr ? "Safe: all run the same version, and any one member may be stopped."
                              : "Safe: upgrade " + QuoteForShell(outdated->name) + " next.") +
         (voters < 3 ? " With fewer than three voters, clients must wait while one voter is down." : "") +
         (std::ranges::any_of(rollout.members, &Rollout::Member::needed_by_spaces)
              ? " Spaces with fewer than three replicas are unavailable while one of their nodes is down."
              : "");
}

std::string RollbackText(const Rollout& rollout) {
  if (rollout.feature_level == 0) return "Rollback: unknown, because no member answers.";
  const std::string builds =
      "Rollback: possible to builds that support feature level " + std::to_string(rollout.feature_level);
  if (rollout.level_rise_in_seconds)
    return builds + ", until " + LevelRiseTime(rollout) + WithProgramName(" or quorate upgrade finish.");
  const bool upgrade_started = std::any_of(rollout.members.begin(), rollout.members.end(), [&](const auto& member) {
    return member.max_feature_level > rollout.feature_level;
  });
  return builds + (upgrade_started ? ", until a day after the last member was upgraded."
                                   : "; no increase of the level is pending.");
}

void PrintRollout(const Rollout& rollout, bool json) {
  Table table({"NAME", "QUORATE", "KNOWS LEVEL", "STATE"});
  std::vector<JsonObject> members;
  for (const Rollout::Member& member : rollout.members) {
    const std::string healthy_text = member.is_leader ? "well, leads" : "well";
    table.Add({QuoteForShell(member.name), member.version.empty() ? "?" : QuoteForShell(member.version),
               member.max_feature_level == 0 ? "?" : std::to_string(member.max_feature_level),
               member.problem.empty() ? healthy_text : member.problem});
    JsonObject& entry = members.emplace_back().AddBytes("name", member.name).AddBytes("version", member.version);
    entry.Add("knows_level", std::uint64_t{member.max_feature_level})
        .Add("is_leader", member.is_leader)
        .AddBytes("trouble", member.problem);
  }
  if (!json) return PrintLine(table.Text() + NextStepText(rollout) + "\n" + RollbackText(rollout));
  JsonObject line;
  line.Add("safe", rollout.FirstUnhealthy() == nullptr).Add("feature_level", std::uint64_t{rollout.feature_level});
  if (rollout.FirstUnhealthy() == nullptr && rollout.FirstOutdated() != nullptr)
    line.AddBytes("next", rollout.FirstOutdated()->name);
  if (rollout.level_rise_in_seconds) line.Add("way_back_until", LevelRiseTime(rollout));
  PrintLine(line.Add("members", members).Line());
}

int CheckUpgrade(const UpgradeArguments& arguments) {
  const Result<Rollout> rollout = WaitUntilHealthy(arguments, arguments.wait_seconds);
  if (!rollout.ok()) return Fail("upgrade check", rollout.status());
  PrintRollout(*rollout, arguments.json);
  return rollout->FirstUnhealthy() == nullptr ? kExitGood : kExitRefused;
}

Status RunForMember(const std::vector<std::string>& command, const Rollout::Member& member) {
  std::fprintf(stderr, "upgrading %s\n", QuoteForShell(member.name).c_str());
  Subprocess process(command, {"UPGRADE_NAME=" + member.name, "UPGRADE_HOST=" + member.host});
  if (!process.error().empty()) return Status::FailedPrecondition(process.error());
  const int exit = process.WaitForEnd();
  if (exit == 0) return Status::Ok();
  return Status::FailedPrecondition("the command for " + QuoteForShell(member.name) + " exited with status " +
                                    std::to_string(exit));
}

int RunUpgrade(const UpgradeArguments& arguments) {
  if (arguments.command->empty())
    return FailToRun("upgrade run", "after --, give the command that upgrades and restarts one member");
  const auto stop = [](const Status& reason) {
    return Fail("upgrade run", client::Annotate("", reason, "; no more members will be upgraded"));
  };
  std::vector<std::string> upgraded;
  for (Result<Rollout> rollout = FetchRollout(arguments);;) {
    if (const Status health = CheckAllHealthy(rollout); !health.ok()) return stop(health);
    const auto next = std::find_if(rollout->members.begin(), rollout->members.end(), [&upgraded](const auto& member) {
      return std::find(upgraded.begin(), upgraded.end(), member.name) == upgraded.end();
    });
    if (next == rollout->members.end()) {
      PrintRollout(*rollout, arguments.json);
      return kExitGood;
    }
    if (const Status status = RunForMember(*arguments.command, *next); !status.ok()) return stop(status);
    upgraded.push_back(next->name);
    rollout = WaitUntilHealthy(arguments, arguments.wait_seconds, &*next);
  }
}

// An alarm does not block this command. The server that handles the request checks again that every member is up.
int FinishUpgrade(const UpgradeArguments& arguments) {
  const Result<Rollout> rollout = WaitUntilHealthy(arguments, arguments.wait_seconds);
  if (!rollout.ok()) return Fail("upgrade finish", rollout.status());
  const std::uint32_t common = rollout->CommonFeatureLevel();
  for (const Rollout::Member& member : rollout->members) {
    const bool blocks_rise = common != 0 && common <= rollout->feature_level && &member == rollout->FirstOutdated();
    if (member.max_feature_level != 0 && !blocks_rise) continue;
    const std::string reason =
        member.problem.empty() ? "runs an older build, or has --feature-level-max: upgrade it first" : member.problem;
    return Fail("upgrade finish", Status::FailedPrecondition(QuoteForShell(member.name) + " " + reason));
  }
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(arguments);
  if (!client.ok()) return FailToRun("upgrade finish", client.status().message());
  quoratepb::FinishUpgradeRequest request;
  request.set_feature_level(common);
  quoratepb::FinishUpgradeResponse response;
  const Status raised =
      (*client)->Invoke(client::path::kFinishUpgrade, request, &response, client::EtcdClient::Effect::kWrite);
  if (!raised.ok()) return Fail("upgrade finish", raised);
  const std::uint64_t level = response.feature_level();
  if (arguments.json) {
    PrintLine(JsonObject().Add("feature_level", level).Add("raised", level > rollout->feature_level).Line());
  } else {
    PrintLine("The cluster is at feature level " + std::to_string(level) +
              (level > rollout->feature_level
                   ? " now. Builds that do not know it start no more."
                   : " already: the highest that its builds and their --feature-level-max allow."));
  }
  return kExitGood;
}

}  // namespace

void AddUpgrade(CLI::App& app, Action* action, const std::vector<std::string>* tail) {
  CLI::App* upgrade = app.add_subcommand("upgrade", "Upgrade the members to a new version, one at a time.");
  upgrade->require_subcommand(1);
  const auto add = [&](const char* name, const char* help, int (*run)(const UpgradeArguments&), double wait_seconds) {
    auto arguments = std::make_shared<UpgradeArguments>();
    arguments->wait_seconds = wait_seconds;
    arguments->command = tail;
    CLI::App* command = upgrade->add_subcommand(name, help);
    command->add_option("--wait", arguments->wait_seconds, "how long to wait for all members to be healthy")
        ->check(CLI::Range(0.0, 86400.0))
        ->capture_default_str();
    AddConnectionOptions(*command, arguments.get());
    AddDataDirOption(*command, arguments.get());
    command->callback([arguments, action, run] { *action = [arguments, run] { return run(*arguments); }; });
    return command;
  };
  add("check", "Show whether the next step is safe, and until when a downgrade is possible.", CheckUpgrade, 0)
      ->footer(
          "Exit status is 1 if a member is unreachable, is lagging or has an alarm.\n"
          "Example:\n"
          "  quorate upgrade check --wait 5m && systemctl restart quorate");
  add("run", "Run a command for each member in turn; stop if a member is unhealthy.", RunUpgrade,
      kRestartTimeoutSeconds)
      ->footer(
          "The command after -- must restart the member UPGRADE_NAME on UPGRADE_HOST. The\n"
          "next member follows once all members are healthy again. The leader goes last.\n"
          "Example:\n"
          "  quorate upgrade run -- sh -c 'ssh \"$UPGRADE_HOST\" systemctl restart quorate'");
  add("finish", "Raise the feature level now. This enables new features and prevents downgrades.", FinishUpgrade, 0)
      ->footer("Without this command, the level rises a day after the last member is upgraded.");
}

}  // namespace quorate::cli
