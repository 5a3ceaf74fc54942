// The command lines of etcdctl and etcdutl: which command the words mean, its flags, its help, and how it is refused.
// Both are made with the library cobra, whose ways these are: a command may be shortened while it is the only one,
// flags may stand before it, and a wrong flag prints the usage and says twice what is wrong.
//
// Called by etcdctl_main.cc with the tables of commands.cc and etcdutl.cc. Thread rule: one thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "cli/common/connection.h"
#include "cli/etcd_compat/etcdctl/flags.h"

namespace quorate::cli::etcdctl {

// What was typed, for the command that it means.
struct Invocation {
  Flags flags;
  std::vector<std::string> arguments;
  std::vector<std::string> raw_arguments;  // as they were typed, without the program's name
  ConnectionArguments connection;          // once Connect has read them
};

struct Command {
  std::string_view name;       // "member add"
  std::string_view arguments;  // as the usage shows them
  std::string_view help;
  int (*run)(Invocation& call) = nullptr;  // null: it only has others below it
  std::vector<Flag> flags = {};            // those below it have them, too
  std::vector<std::string_view> required_flags = {};
};

struct Program {
  std::string_view name;
  std::string_view help;
  bool cobra_usage = false;  // the usage is cobra's own, on standard error when it is about a mistake
  std::vector<Flag> flags;   // of every command
  std::vector<Command> commands;
};

// The exit status.
int Run(const Program& program, std::vector<std::string> words);

// The help of a command, or of the program itself when that is null.
std::string UsageText(const Program& program, const Command* command);
// By name: those of the command with --help, and those that it inherits.
std::vector<Flag> OwnFlags(const Program& program, const Command* command);
std::vector<Flag> InheritedFlags(const Program& program, const Command* command);

// Prints the script that lets a shell complete the program's words; the exit status.
int PrintCompletion(const Program& program, std::string_view shell);

// Which etcd the program is: that which the server says it speaks as.
std::string Version();
std::string ApiVersion();

}  // namespace quorate::cli::etcdctl
