// Defines the commands that `quorate` and its replacement for etcdctl have in common. Each command has one entry in a
// table, one list of flags and one body. A program parses the command line by its own rules, and passes the result to
// the body as an Invocation: register.cc does that for `quorate`, and etcd_compat/etcdctl for etcdctl.
//
// The replacement must print what the real etcdctl prints, while `quorate` has other exit statuses and refuses some
// dangerous input. A body tests `as_etcdctl` wherever the two must differ. Not thread-safe.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "cli/etcd_commands/flags.h"
#include "toolkit/connection.h"

namespace quorate::cli::etcdctl {

// The parsed command line that a body receives.
struct Invocation {
  Flags flags;
  bool as_etcdctl = false;
  std::vector<std::string> arguments = {};
  std::string name = {};  // The command's name in the errors of `quorate`.
  ConnectionArguments connection = {};
  // If set, it fills in `connection`, and returns 0 or an exit status. See PrepareConnection.
  int (*read_connection)(Invocation& call) = nullptr;
};

struct SharedCommand {
  std::string_view name;        // The full path, such as "lease grant".
  std::string_view parameters;  // For example "KEY [RANGE_END]".
  std::string_view etcdctl_usage;
  std::string_view help;
  // Blocks, prints the result and returns the exit status. Null if the command only groups subcommands.
  int (*run)(Invocation& call) = nullptr;
  // What etcdctl says about a wrong number of arguments. If it is empty, `run` must accept any number.
  std::string_view etcdctl_count_error = {};
  std::vector<Flag> flags = {};  // Subcommands inherit them.

  std::vector<std::string> ParameterNames() const;  // An optional parameter is in brackets.
};

// A group precedes its subcommands.
std::vector<SharedCommand> SharedCommands();

// The parts of that table, each from the file with the bodies.
std::vector<SharedCommand> KeyCommands();
std::vector<SharedCommand> WatchCommands();
std::vector<SharedCommand> LeaseCommands();
std::vector<SharedCommand> EndpointCommands();
std::vector<SharedCommand> UserCommands();
std::vector<SharedCommand> RoleCommands();

int Defragment(Invocation& call);
SharedCommand IncrementCommand();  // Only `quorate` has it.

}  // namespace quorate::cli::etcdctl
