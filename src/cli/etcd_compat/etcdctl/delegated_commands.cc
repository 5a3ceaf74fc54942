// Implements etcdctl's lock, elect, make-mirror and check. The handlers parse the command line as etcdctl does, and
// then call the implementation of the matching `quorate` command.
#include <string>

#include "cli/admin/check.h"
#include "cli/data/lock.h"
#include "cli/etcd_commands/report.h"
#include "cli/etcd_compat/etcdctl/commands.h"
#include "import/mirror.h"

namespace quorate::cli::etcdctl {
namespace {

int RunCheckCommand(Invocation& call, int (*check)(const CheckArguments& arguments)) {
  CheckArguments arguments;
  arguments.load = call.flags.GetString("load");
  for (const auto& [word, letter] : {std::pair{"small", "s"}, {"medium", "m"}, {"large", "l"}, {"xLarge", "xl"}}) {
    if (arguments.load == word) arguments.load = letter;
  }
  if (std::string(" s m l xl ").find(" " + arguments.load + " ") == std::string::npos) {
    return ReportError(kExitBadFeature, "unknown load option " + arguments.load);
  }
  if (const int exit = PrepareConnection(call); exit != 0) return exit;
  static_cast<ConnectionArguments&>(arguments) = call.connection;
  arguments.prefix = call.flags.GetString("prefix");
  arguments.auto_compact = call.flags.GetBool("auto-compact");
  arguments.auto_defrag = call.flags.GetBool("auto-defrag");
  return check(arguments);
}

}  // namespace

int LockCommand(Invocation& call) {
  if (call.arguments.empty()) {
    return ReportError(kExitBadArguments, "lock takes a lock name argument and an optional command to execute");
  }
  if (const int exit = PrepareConnection(call); exit != 0) return exit;
  LockArguments arguments;
  static_cast<ConnectionArguments&>(arguments) = call.connection;
  arguments.name = call.arguments[0];
  arguments.ttl_seconds = call.flags.GetInt("ttl");
  arguments.command.assign(call.arguments.begin() + 1, call.arguments.end());
  return RunLock(arguments);
}

int ElectCommand(Invocation& call) {
  const std::size_t count = call.arguments.size();
  const bool listen = call.flags.GetBool("listen");
  if (count != 1 && count != 2) {
    return ReportError(kExitBadArguments, "elect takes one election name argument and an optional proposal argument");
  }
  if (count == 1 && !listen) return ReportError(kExitBadArguments, "no proposal argument but -l not set");
  if (count == 2 && listen) return ReportError(kExitBadArguments, "proposal given but -l is set");
  if (const int exit = PrepareConnection(call); exit != 0) return exit;
  ElectArguments arguments;
  static_cast<ConnectionArguments&>(arguments) = call.connection;
  arguments.name = call.arguments[0];
  arguments.listen = listen;
  arguments.value_given = !listen;
  if (!listen) arguments.value = call.arguments[1];
  return RunElect(arguments);
}

int MakeMirror(Invocation& call) {
  const Flags& flags = call.flags;
  if (call.arguments.size() != 1) return ReportError(kExitBadArguments, "make-mirror takes one destination argument");
  if (flags.GetBool("no-dest-prefix") && !flags.GetString("dest-prefix").empty()) {
    return ReportError(kExitBadArguments,
                       "`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one");
  }
  if (const int exit = PrepareConnection(call); exit != 0) return exit;
  MirrorArguments arguments;
  arguments.from = call.connection;
  arguments.to.endpoints = call.arguments[0];
  arguments.to.timeout_seconds = call.connection.timeout_seconds;
  arguments.to.max_request_bytes = call.connection.max_request_bytes;
  arguments.to.max_response_bytes = call.connection.max_response_bytes;
  arguments.to.insecure_transport = flags.GetBool("dest-insecure-transport");
  arguments.to.cacert = flags.GetString("dest-cacert");
  arguments.to.cert = flags.GetString("dest-cert");
  arguments.to.key = flags.GetString("dest-key");
  arguments.to.user = flags.GetString("dest-user");
  arguments.to.password = flags.GetString("dest-password");
  arguments.prefix = flags.GetString("prefix");
  arguments.to_prefix = flags.GetString("dest-prefix");
  arguments.strip_prefix = flags.GetBool("no-dest-prefix");
  if (flags.GetInt("rev") > 1) arguments.revision = flags.GetInt("rev");  // As in etcdctl, 1 also copies all keys.
  if (flags.GetInt("max-txn-ops") > 0) arguments.max_txn_operations = flags.GetInt("max-txn-ops");
  return RunMirror(arguments);
}

int CheckPerfCommand(Invocation& call) {
  return RunCheckCommand(call, CheckPerf);
}

int CheckDataScaleCommand(Invocation& call) {
  return RunCheckCommand(call, CheckDataScale);
}

}  // namespace quorate::cli::etcdctl
