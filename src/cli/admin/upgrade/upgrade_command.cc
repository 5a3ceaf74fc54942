// `quorate upgrade`: a new build for one member at a time, and the end of the way back.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "base/quantities.h"
#include "cli/admin/commands.h"
#include "cli/admin/upgrade/rollout.h"
#include "cli/common/json.h"
#include "cli/common/output.h"
#include "cli/common/start_command.h"
#include "cli/common/subprocess.h"
#include "cli/common/table.h"
#include "cli/common/typed.h"
#include "env/posix/posix_clock.h"

namespace quorate::cli {
namespace {

constexpr double kRestartSeconds = 300;

struct UpgradeArguments : ConnectionArguments {
  double wait_seconds = 0;
  const std::vector<std::string>* command = nullptr;
};

// Until all are well, or --wait is over. `restarting` is not well in its former life: a command may return before the
// member has even stopped.
Result<Rollout> WaitUntilHealthy(const UpgradeArguments& arguments, const Rollout::Member* restarting = nullptr) {
  const auto until = std::chrono::steady_clock::now() + std::chrono::duration<double>(arguments.wait_seconds);
  for (;;) {
    Result<Rollout> rollout = SurveyRollout(arguments);
    if (rollout.ok() && restarting != nullptr) {
      for (Rollout::Member& member : rollout->members) {
        const bool same = member.name == restarting->name && member.incarnation == restarting->incarnation;
        if (same && member.problem.empty()) member.problem = "has not restarted";
      }
    }
    const StatusCode code = rollout.status().code();
    const bool hopeless = code == StatusCode::kInvalidArgument || code == StatusCode::kPermissionDenied;
    if ((rollout.ok() && rollout->Unwell() == nullptr) || hopeless || std::chrono::steady_clock::now() >= until)
      return rollout;
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
  }
}

Status CheckAllHealthy(const Result<Rollout>& rollout) {
  if (!rollout.ok()) return rollout.status();
  const Rollout::Member* unwell = rollout->Unwell();
  return unwell == nullptr ? Status::Ok()
                           : Status::FailedPrecondition(PastedWord(unwell->name) + " " + unwell->problem);
}

std::string TimeOfRise(const Rollout& rollout) {
  return FormatTime(env::PosixClock().WallNs() + static_cast<std::int64_t>(*rollout.rises_in_seconds * 1e9));
}

std::string NextStep(const Rollout& rollout) {
  if (const Rollout::Member* unwell = rollout.Unwell())
    return "Not safe: stop no other member before " + PastedWord(unwell->name) + " is well.";
  const Rollout::Member* behind = rollout.Behind();
  const auto voters =
      std::count_if(rollout.members.begin(), rollout.members.end(), [](const auto& one) { return one.votes; });
  return (behind == nullptr ? "Safe: all run the same version, and any one member may be stopped."
                            : "Safe: upgrade " + PastedWord(behind->name) + " next.") +
         (voters < 3 ? " With fewer than three voters, clients wait while one is away." : "") +
         (std::ranges::any_of(rollout.members, &Rollout::Member::needed_by_spaces)
              ? " Spaces with fewer than three copies wait while one of their nodes is away."
              : "");
}

std::string RollbackText(const Rollout& rollout) {
  if (rollout.level == 0) return "Way back: open until a day after the last member was upgraded.";
  const std::string builds = "Way back: to builds that know feature level " + std::to_string(rollout.level);
  if (rollout.rises_in_seconds)
    return builds + ", until " + TimeOfRise(rollout) + AsTyped(" or quorate upgrade finish.");
  const bool begun = std::any_of(rollout.members.begin(), rollout.members.end(),
                                 [&](const auto& one) { return one.knows > rollout.level; });
  return builds + (begun ? ", until a day after the last member was upgraded." : "; no rise is waiting.");
}

void PrintRollout(const Rollout& rollout, bool json) {
  Table table({"NAME", "QUORATE", "KNOWS LEVEL", "STATE"});
  std::vector<JsonObject> members;
  for (const Rollout::Member& member : rollout.members) {
    const std::string healthy_text = member.leads ? "well, leads" : "well";
    table.Add({PastedWord(member.name), member.version.empty() ? "?" : PastedWord(member.version),
               member.knows == 0 ? "?" : std::to_string(member.knows), member.problem.empty() ? healthy_text : member.problem});
    JsonObject& one = members.emplace_back().AddBytes("name", member.name).AddBytes("version", member.version);
    one.Add("knows_level", std::uint64_t{member.knows})
        .Add("is_leader", member.leads)
        .AddBytes("trouble", member.problem);
  }
  if (!json) return PrintLine(table.Text() + NextStep(rollout) + "\n" + RollbackText(rollout));
  JsonObject line;
  line.Add("safe", rollout.Unwell() == nullptr).Add("feature_level", std::uint64_t{rollout.level});
  if (rollout.Unwell() == nullptr && rollout.Behind() != nullptr) line.AddBytes("next", rollout.Behind()->name);
  if (rollout.rises_in_seconds) line.Add("way_back_until", TimeOfRise(rollout));
  PrintLine(line.Add("members", members).Line());
}

int CheckUpgrade(const UpgradeArguments& arguments) {
  const Result<Rollout> rollout = WaitUntilHealthy(arguments);
  if (!rollout.ok()) return Fail("upgrade check", rollout.status());
  PrintRollout(*rollout, arguments.json);
  return rollout->Unwell() == nullptr ? kExitGood : kExitRefused;
}

Status RunForMember(const std::vector<std::string>& command, const Rollout::Member& member) {
  std::fprintf(stderr, "upgrading %s\n", PastedWord(member.name).c_str());
  Subprocess process(command, {"UPGRADE_NAME=" + member.name, "UPGRADE_HOST=" + member.host});
  if (!process.error().empty()) return Status::FailedPrecondition(process.error());
  const int exit = process.WaitForEnd();
  if (exit == 0) return Status::Ok();
  return Status::FailedPrecondition("the command for " + PastedWord(member.name) + " ended with status " +
                                    std::to_string(exit));
}

int RunUpgrade(const UpgradeArguments& arguments) {
  if (arguments.command->empty())
    return FailToRun("upgrade run", "say behind -- the command that upgrades and restarts one member");
  const auto stop = [](const Status& why) {
    return Fail("upgrade run", {why.code(), why.message() + "; no further member is touched"});
  };
  std::vector<std::string> done;
  for (Result<Rollout> rollout = SurveyRollout(arguments);;) {
    if (const Status health = CheckAllHealthy(rollout); !health.ok()) return stop(health);
    const auto next = std::find_if(rollout->members.begin(), rollout->members.end(), [&done](const auto& one) {
      return std::find(done.begin(), done.end(), one.name) == done.end();
    });
    if (next == rollout->members.end()) {
      PrintRollout(*rollout, arguments.json);
      return kExitGood;
    }
    if (const Status ran = RunForMember(*arguments.command, *next); !ran.ok()) return stop(ran);
    done.push_back(next->name);
    rollout = WaitUntilHealthy(arguments, &*next);
  }
}

// An alarm does not stand in its way. That every member is there, the one that is asked checks again.
int FinishUpgrade(const UpgradeArguments& arguments) {
  const Result<Rollout> rollout = WaitUntilHealthy(arguments);
  if (!rollout.ok()) return Fail("upgrade finish", rollout.status());
  const std::uint32_t common = rollout->CommonLevel();
  for (const Rollout::Member& member : rollout->members) {
    const bool blocks_rise = common != 0 && common <= rollout->level && &member == rollout->Behind();
    if (member.knows != 0 && !blocks_rise) continue;
    const std::string why =
        member.problem.empty() ? "runs an older build, or has --feature-level-max: upgrade it first" : member.problem;
    return Fail("upgrade finish", Status::FailedPrecondition(PastedWord(member.name) + " " + why));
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
    PrintLine(JsonObject().Add("feature_level", level).Add("raised", level > rollout->level).Line());
  } else {
    PrintLine("The cluster is at feature level " + std::to_string(level) +
              (level > rollout->level ? " now. Builds that do not know it start no more."
                                      : " already: the highest that its builds and their --feature-level-max allow."));
  }
  return kExitGood;
}

}  // namespace

void AddUpgrade(CLI::App& app, Action* action, const std::vector<std::string>* tail) {
  CLI::App* upgrade = app.add_subcommand("upgrade", "Take the members to a new build, one at a time.");
  upgrade->require_subcommand(1);
  const auto add = [&](const char* name, const char* help, int (*run)(const UpgradeArguments&), double wait_seconds) {
    auto arguments = std::make_shared<UpgradeArguments>();
    arguments->wait_seconds = wait_seconds;
    arguments->command = tail;
    CLI::App* command = upgrade->add_subcommand(name, help);
    command->add_option("--wait", arguments->wait_seconds, "how long to wait until all members are well")
        ->check(CLI::Range(0.0, 86400.0))
        ->capture_default_str();
    AddConnectionOptions(*command, arguments.get());
    command->callback([arguments, action, run] { *action = [arguments, run] { return run(*arguments); }; });
    return command;
  };
  add("check", "Say whether the next step is safe, and until when one can go back.", CheckUpgrade, 0)
      ->footer(
          "Exit status 1 when a member is away, behind or has an alarm.\n"
          "Example:\n"
          "  quorate upgrade check --wait 5m && systemctl restart quorate");
  add("run", "Run a command for each member in turn; stop when one is unwell.", RunUpgrade, kRestartSeconds)
      ->footer(
          "The command behind -- restarts the member UPGRADE_NAME on UPGRADE_HOST. The next\n"
          "follows when that one is back and all are well; the leader is the last.\n"
          "Example:\n"
          "  quorate upgrade run -- sh -c 'ssh \"$UPGRADE_HOST\" systemctl restart quorate'");
  add("finish", "Raise the feature level now: what is new works, the way back ends.", FinishUpgrade, 0)
      ->footer("Without it the level rises a day after the last member was upgraded.");
}

}  // namespace quorate::cli
