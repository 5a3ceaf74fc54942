// Implements `quorate wait`, for scripts that have started, restarted or added a member.
#include <CLI/CLI.hpp>
#include <memory>

#include "cli/admin/commands.h"
#include "cli/admin/upgrade/rollout.h"
#include "cli/common/connection_flags.h"
#include "toolkit/json.h"
#include "toolkit/output.h"

namespace quorate::cli {
namespace {

struct WaitArguments : ConnectionArguments {
  double wait_seconds = 300;
};

int WaitForMembers(WaitArguments arguments) {
  arguments.space.clear();  // Only the space `default` knows the members, which report on all of their replicas.
  const Result<Rollout> rollout = WaitUntilHealthy(arguments, arguments.wait_seconds);
  if (const Status healthy = CheckAllHealthy(rollout); !healthy.ok()) return Fail("wait", healthy);

  if (arguments.json) PrintLine(JsonObject().Add("members", std::uint64_t{rollout->members.size()}).Line());
  return kExitGood;
}

}  // namespace

void AddWait(CLI::App& app, Action* action) {
  auto arguments = std::make_shared<WaitArguments>();
  CLI::App* command = app.add_subcommand("wait", "Wait until every member is up and has caught up.");
  AddEndpointOptions(*command, arguments.get());
  command->add_option("--timeout", arguments->wait_seconds, "how long to wait, like 30s or 10m")
      ->check(CLI::Range(0.0, 86400.0))
      ->capture_default_str();
  AddDataDirOption(*command, arguments.get());
  command->footer(
      "Success prints nothing. After the timeout, the command fails and names a member\n"
      "that is unreachable, is lagging or has an alarm. With root's credentials, it also\n"
      "waits for the vote of a node from `quorate join`. It covers all spaces.\n"
      "Example:\n"
      "  systemctl restart quorate && quorate wait --timeout 10m");
  command->callback([arguments, action] { *action = [arguments] { return WaitForMembers(*arguments); }; });
}

}  // namespace quorate::cli
