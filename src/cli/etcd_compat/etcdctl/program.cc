#include "cli/etcd_compat/etcdctl/program.h"

#include <algorithm>
#include <cctype>
#include <cstdio>
#include <utility>

#include "base/spelling/edit_distance.h"
#include "cli/etcd_commands/report.h"
#include "cli/etcd_compat/etcdctl/connection_flags.h"
#include "toolkit/fields.h"

namespace quorate::cli::etcdctl {
namespace {

// Returns the index of the first word that is neither a flag nor a flag's value, or words.size() if there is none.
std::size_t FirstArgument(const std::vector<std::string>& words, const Flags& flags) {
  for (std::size_t pos = 0; pos < words.size(); ++pos) {
    const std::string& word = words[pos];
    if (word == "--") break;
    if (!word.starts_with('-')) {
      if (!word.empty()) return pos;
      continue;
    }
    if (word.find('=') != std::string::npos) continue;
    const bool is_long = word.starts_with("--");
    if (!is_long && word.size() != 2) continue;
    const Flag* const flag = is_long ? flags.Find(std::string_view(word).substr(2)) : flags.Find(word[1]);
    if (flag == nullptr || flag->type != FlagType::kSwitch) ++pos;  // Skip the flag's value.
  }
  return words.size();
}

std::vector<Flag> AllFlags(const Program& program, const Command* command) {
  std::vector<Flag> all = OwnFlags(program, command);
  const std::vector<Flag> inherited = InheritedFlags(program, command);
  all.insert(all.end(), inherited.begin(), inherited.end());
  return all;
}

std::string_view LastWord(std::string_view name) {
  return name.substr(name.rfind(' ') + 1);
}

std::vector<const Command*> Subcommands(const Program& program, const Command* parent) {
  const std::string path = parent == nullptr ? "" : std::string(parent->name) + " ";
  std::vector<const Command*> found;
  for (const Command& command : program.commands) {
    if (command.name.starts_with(path) && command.name.find(' ', path.size()) == std::string_view::npos) {
      found.push_back(&command);
    }
  }
  return found;
}

// Returns the command with this name, or the only command that starts with `word`, or null.
const Command* FindByNameOrPrefix(const std::vector<const Command*>& commands, std::string_view word) {
  std::vector<const Command*> prefix_matches;
  for (const Command* command : commands) {
    if (LastWord(command->name) == word) return command;
    if (LastWord(command->name).starts_with(word)) prefix_matches.push_back(command);
  }
  return prefix_matches.size() == 1 ? prefix_matches.front() : nullptr;
}

int FailUnknownCommand(const Program& program, const std::string& word) {
  const std::string name(program.name);
  std::string reason = "unknown command " + GoQuoted(word) + " for " + GoQuoted(name);
  std::string suggestions;
  for (const Command* command : Subcommands(program, nullptr)) {
    if (EditDistance(word, command->name, /*swap_cost=*/2) <= 2 || command->name.starts_with(word)) {
      suggestions += "\t" + std::string(command->name) + "\n";
    }
  }
  if (!suggestions.empty()) reason += "\n\nDid you mean this?\n" + suggestions;
  std::fprintf(stderr, "Error: %s\nRun '%s --help' for usage.\n", reason.c_str(), name.c_str());
  return ReportError(kExitError, reason);
}

int FailInvalidFlags(const Program& program, const Command* command, const std::string& reason) {
  const std::string usage = UsageText(program, command);
  std::fputs(program.cobra_usage ? "" : usage.c_str(), stdout);
  std::fflush(stdout);
  std::fprintf(stderr, "Error: %s\n%s\n", reason.c_str(), program.cobra_usage ? usage.c_str() : "");
  return ReportError(kExitError, reason);
}

int PrintHelp(const Program& program, const Command* command) {
  std::fputs(UsageText(program, command).c_str(), stdout);
  return 0;
}

std::string MissingFlags(const Command& command, const Flags& flags) {
  std::string missing;
  for (const std::string_view name : command.required_flags) {
    if (!flags.IsSet(name)) missing += (missing.empty() ? "" : ", ") + GoQuoted(name);
  }
  return missing.empty() ? "" : "required flag(s) " + missing + " not set";
}

}  // namespace

int Run(const Program& program, std::vector<std::string> words) {
  const Command* command = nullptr;
  bool help_requested = false;
  for (;;) {
    const std::size_t pos = FirstArgument(words, Flags(AllFlags(program, command)));
    if (pos == words.size()) break;
    if (command == nullptr && !help_requested && words[pos] == "help") {
      help_requested = true;
    } else if (const Command* const next = FindByNameOrPrefix(Subcommands(program, command), words[pos]);
               next != nullptr) {
      command = next;
    } else if (command == nullptr && !help_requested) {
      return FailUnknownCommand(program, words[pos]);
    } else {
      break;
    }
    words.erase(words.begin() + static_cast<std::ptrdiff_t>(pos));
  }
  Invocation call{
      .flags = Flags(AllFlags(program, command)), .as_etcdctl = true, .read_connection = ReadConnectionFlags};
  const Status parsed = call.flags.Parse(words, &call.arguments);
  if (!parsed.ok()) return FailInvalidFlags(program, command, parsed.message());
  if (help_requested || call.flags.GetBool("help") || command == nullptr || command->run == nullptr)
    return PrintHelp(program, command);
  if (const std::string missing = MissingFlags(*command, call.flags); !missing.empty()) {
    return FailInvalidFlags(program, command, missing);
  }
  const int exit = command->run(call);
  return std::fflush(stdout) == 0 ? exit : ReportError(kExitError, "cannot write to standard output");
}

}  // namespace quorate::cli::etcdctl
