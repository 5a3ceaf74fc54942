// Dispatches a command line of etcdctl or etcdutl to its handler, and produces help and usage errors. The command
// tables are in etcdctl_main.cc. Not thread-safe.
//
// The behavior follows Go's cobra library, on which the originals are built. A command may be abbreviated to a unique
// prefix, flags may precede the command, and an invalid flag prints the usage and then the error twice.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/etcd_commands/command.h"

namespace quorate::cli::etcdctl {

struct Command {
  std::string_view name;       // The full path, such as "member add".
  std::string_view arguments;  // As shown in the usage line.
  std::string_view help;
  std::function<int(Invocation& call)> run = nullptr;  // Null if the command only groups subcommands.
  std::vector<Flag> flags = {};                        // Inherited by subcommands.
  std::vector<std::string_view> required_flags = {};
};

struct Program {
  std::string_view name;
  std::string_view help;
  bool cobra_usage = false;  // Use cobra's default usage layout, and print it to standard error on errors.
  std::vector<Flag> flags;   // Inherited by every command.
  std::vector<Command> commands;
};

// Runs the command that `words` select, and returns the exit status. `words` excludes the program name.
int Run(const Program& program, std::vector<std::string> words);

// Returns the help text of `command`, or of the program if `command` is null.
std::string UsageText(const Program& program, const Command* command);
// Both lists are sorted by name. OwnFlags includes --help.
std::vector<Flag> OwnFlags(const Program& program, const Command* command);
std::vector<Flag> InheritedFlags(const Program& program, const Command* command);

// Prints the completion script for `shell`, and returns the exit status.
int PrintCompletion(const Program& program, std::string_view shell);

// Return the etcd version that the server reports, in full and as MAJOR.MINOR.
std::string Version();
std::string ApiVersion();

}  // namespace quorate::cli::etcdctl
