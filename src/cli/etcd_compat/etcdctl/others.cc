// etcdctl's commands that `quorate` has in the same form: lock, elect, make-mirror and check. They read the command
// line as etcdctl does and leave the rest to those.
#include <string>

#include "cli/admin/check.h"
#include "cli/data/lock.h"
#include "cli/etcd_compat/etcdctl/commands.h"
#include "cli/etcd_compat/etcdctl/show.h"
#include "cli/import/mirror.h"

namespace quorate::cli::etcdctl {
namespace {

int RunCheckCommand(Call& call, int (*check)(const CheckArguments& arguments)) {
  CheckArguments arguments;
  arguments.load = call.flags.Text("load");
  for (const auto& [word, letter] : {std::pair{"small", "s"}, {"medium", "m"}, {"large", "l"}, {"xLarge", "xl"}}) {
    if (arguments.load == word) arguments.load = letter;
  }
  if (std::string(" s m l xl ").find(" " + arguments.load + " ") == std::string::npos) {
    return Refuse(kExitBadFeature, "unknown load option " + arguments.load);
  }
  if (const int exit = ReadConnection(call); exit != 0) return exit;
  static_cast<ConnectionArguments&>(arguments) = call.connection;
  arguments.prefix = call.flags.Text("prefix");
  arguments.auto_compact = call.flags.Is("auto-compact");
  arguments.auto_defrag = call.flags.Is("auto-defrag");
  return check(arguments);
}

}  // namespace

int LockCommand(Call& call) {
  if (call.arguments.empty()) {
    return Refuse(kExitBadArguments, "lock takes a lock name argument and an optional command to execute");
  }
  if (const int exit = ReadConnection(call); exit != 0) return exit;
  LockArguments arguments;
  static_cast<ConnectionArguments&>(arguments) = call.connection;
  arguments.name = call.arguments[0];
  arguments.ttl_seconds = call.flags.Int("ttl");
  arguments.command.assign(call.arguments.begin() + 1, call.arguments.end());
  return RunLock(arguments);
}

int StandForElection(Call& call) {
  const std::size_t count = call.arguments.size();
  const bool listen = call.flags.Is("listen");
  if (count != 1 && count != 2) {
    return Refuse(kExitBadArguments, "elect takes one election name argument and an optional proposal argument");
  }
  if (count == 1 && !listen) return Refuse(kExitBadArguments, "no proposal argument but -l not set");
  if (count == 2 && listen) return Refuse(kExitBadArguments, "proposal given but -l is set");
  if (const int exit = ReadConnection(call); exit != 0) return exit;
  ElectArguments arguments;
  static_cast<ConnectionArguments&>(arguments) = call.connection;
  arguments.name = call.arguments[0];
  arguments.listen = listen;
  arguments.value_given = !listen;
  if (!listen) arguments.value = call.arguments[1];
  return RunElect(arguments);
}

int MakeMirror(Call& call) {
  const Flags& flags = call.flags;
  if (call.arguments.size() != 1) return Refuse(kExitBadArguments, "make-mirror takes one destination argument");
  if (flags.Is("no-dest-prefix") && !flags.Text("dest-prefix").empty()) {
    return Refuse(kExitBadArguments,
                  "`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one");
  }
  if (const int exit = ReadConnection(call); exit != 0) return exit;
  MirrorArguments arguments;
  arguments.from = call.connection;
  arguments.to.endpoints = call.arguments[0];
  arguments.to.timeout_seconds = call.connection.timeout_seconds;
  arguments.to.cacert = flags.Text("dest-cacert");
  arguments.to.cert = flags.Text("dest-cert");
  arguments.to.key = flags.Text("dest-key");
  arguments.to.user = flags.Text("dest-user");
  arguments.to.password = flags.Text("dest-password");
  arguments.prefix = flags.Text("prefix");
  arguments.to_prefix = flags.Text("dest-prefix");
  arguments.to_the_root = flags.Is("no-dest-prefix");
  return RunMirror(arguments);
}

int CheckPerfCommand(Call& call) {
  return RunCheckCommand(call, CheckPerf);
}

int CheckDataScaleCommand(Call& call) {
  return RunCheckCommand(call, CheckDataScale);
}

}  // namespace quorate::cli::etcdctl
