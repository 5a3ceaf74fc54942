#include "cli/commands.h"

#include <CLI/CLI.hpp>

#include "cli/admin/commands.h"
#include "cli/admin/space/space_command.h"
#include "cli/bench/commands.h"
#include "cli/consul_commands.h"
#include "cli/data/commands.h"
#include "cli/etcd_commands/register.h"
#include "cli/export/command.h"
#include "cli/flag_kinds.h"
#include "cli/import/commands.h"
#include "cli/kubernetes/command.h"
#include "cli/local/commands.h"
#include "cli/zookeeper_commands.h"

namespace quorate::cli {
namespace {

// Some commands are named `list`, as in etcdctl, and others `ls`, as in ZooKeeper's shell. Each accepts both names.
void AddListAliases(CLI::App& app) {
  for (CLI::App* command : app.get_subcommands([](const CLI::App*) { return true; })) {
    if (command->get_name() == "list" && !command->check_name("ls")) command->alias("ls");
    if (command->get_name() == "ls" && !command->check_name("list")) command->alias("list");
    AddListAliases(*command);
  }
}

}  // namespace

void AddCommands(CLI::App& app, Action* action, std::vector<std::string>* tail) {
  AddInit(app, action);
  AddJoin(app, action);
  AddServe(app, action);
  AddLocal(app, action);
  AddDemo(app, action);
  AddKubernetes(app, action);
  consul::AddAgent(app, action);
  zookeeper::AddServerHelpers(app, action);
  etcdctl::AddSharedCommands(app, action, tail);
  AddLocks(app, action, tail);
  AddLock(app, action, tail);
  AddElect(app, action);
  AddServices(app, action);
  AddDoctor(app, action);
  AddStatus(app, action);
  AddWait(app, action);
  AddMember(app, action);
  space::AddSpace(app, action);
  AddSnapshot(app, action, tail);
  AddRecover(app, action);
  space::AddStandby(app, action);
  AddHistory(app, action);
  AddUndo(app, action);
  AddConfig(app, action);
  AddTop(app, action);
  AddDisconnect(app, action);
  AddLimit(app, action);
  AddLogLevel(app, action);
  AddUpgrade(app, action, tail);
  AddMoveLeader(app, action);
  AddCheck(app, action);
  AddImport(app, action);
  zookeeper::AddImport(*app.get_subcommand("import"), action);
  consul::AddImport(*app.get_subcommand("import"), action);
  AddExport(app, action);
  AddMirror(app, action);
  AddDtx(app, action);
  zookeeper::AddZnode(app, action);
  AddCredentials(app, action);
  AddTls(app, action);
  AddBench(app, action);
  AddCompletion(app, action);
  AddMan(app, action);
  AddVersion(app, action);
  AddLicenses(app, action);
  AddListAliases(app);
  InstallFlagParsers(app);
}

}  // namespace quorate::cli
