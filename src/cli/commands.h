// The commands of `quorate`. Each Add registers its flags and, when chosen, stores what to run and its exit status.
//
// Called by commands.cc, which main.cc calls. Exit status everywhere: 0 good, 1 the server or a check said no, 2 could
// not run (bad flags, nobody there).
#pragma once

#include <functional>
#include <string>
#include <vector>

namespace CLI {
class App;
}

namespace quorate::cli {

using Action = std::function<int()>;  // what the parsed command line asks for

// All of them, for the flags of a command line that is about to be read.
void AddCommands(CLI::App& app, Action* action, std::vector<std::string>* tail);

void AddServe(CLI::App& app, Action* action);
void AddLocal(CLI::App& app, Action* action);
// `tail`: the words behind `--`, for those that run a command.
void AddKv(CLI::App& app, Action* action, const std::vector<std::string>* tail);
void AddShortKv(CLI::App& app, Action* action, const std::vector<std::string>* tail);  // get, put... without kv
void AddWatch(CLI::App& app, Action* action, const std::vector<std::string>* tail);
void AddLease(CLI::App& app, Action* action);
void AddLock(CLI::App& app, Action* action, const std::vector<std::string>* tail);
void AddLocks(CLI::App& app, Action* action, const std::vector<std::string>* tail);
void AddElect(CLI::App& app, Action* action);
void AddEndpoint(CLI::App& app, Action* action);
void AddCompact(CLI::App& app, Action* action);
void AddDefrag(CLI::App& app, Action* action);
void AddCheck(CLI::App& app, Action* action);
void AddImport(CLI::App& app, Action* action);
void AddMirror(CLI::App& app, Action* action);
void AddDtx(CLI::App& app, Action* action);
// From the description of all other commands.
void AddCompletion(CLI::App& app, Action* action);
void AddMan(CLI::App& app, Action* action);
void AddVersion(CLI::App& app, Action* action);
void AddLicenses(CLI::App& app, Action* action);
void AddDoctor(CLI::App& app, Action* action);
void AddStatus(CLI::App& app, Action* action);
void AddMember(CLI::App& app, Action* action);
void AddSnapshot(CLI::App& app, Action* action);
void AddRecover(CLI::App& app, Action* action);
void AddUpgrade(CLI::App& app, Action* action, const std::vector<std::string>* tail);
void AddAlarm(CLI::App& app, Action* action);
void AddAuth(CLI::App& app, Action* action);
void AddUser(CLI::App& app, Action* action);
void AddRole(CLI::App& app, Action* action);
void AddMoveLeader(CLI::App& app, Action* action);
void AddBench(CLI::App& app, Action* action);

// The path of this executable, for starting it again.
std::string SelfPath();

}  // namespace quorate::cli
