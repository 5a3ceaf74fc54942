#include "cli/etcd_compat/etcdctl/program.h"

#include <algorithm>
#include <cctype>
#include <cstdio>
#include <numeric>
#include <utility>

#include "cli/common/fields.h"
#include "cli/etcd_compat/etcdctl/refuse.h"

namespace quorate::cli::etcdctl {
namespace {

// Where the first word stands that is neither a flag nor the value of one; the end when there is none.
std::size_t FirstArgument(const std::vector<std::string>& words, const Flags& flags) {
  for (std::size_t at = 0; at < words.size(); ++at) {
    const std::string& word = words[at];
    if (word == "--") break;
    if (!word.starts_with('-')) {
      if (!word.empty()) return at;
      continue;
    }
    if (word.find('=') != std::string::npos) continue;
    const bool is_long = word.starts_with("--");
    if (!is_long && word.size() != 2) continue;
    const Flag* const flag = is_long ? flags.Find(std::string_view(word).substr(2)) : flags.Find(word[1]);
    if (flag == nullptr || flag->kind != Kind::kSwitch) ++at;  // its value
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

std::vector<const Command*> Below(const Program& program, const Command* parent) {
  const std::string path = parent == nullptr ? "" : std::string(parent->name) + " ";
  std::vector<const Command*> found;
  for (const Command& command : program.commands) {
    if (command.name.starts_with(path) && command.name.find(' ', path.size()) == std::string_view::npos) {
      found.push_back(&command);
    }
  }
  return found;
}

// By its name, or by a beginning that only one has.
const Command* Choose(const std::vector<const Command*>& commands, std::string_view word) {
  std::vector<const Command*> begin;
  for (const Command* command : commands) {
    if (LastWord(command->name) == word) return command;
    if (LastWord(command->name).starts_with(word)) begin.push_back(command);
  }
  return begin.size() == 1 ? begin.front() : nullptr;
}

// How many letters must be added, dropped or changed.
std::size_t Distance(std::string_view a, std::string_view b) {
  std::vector<std::size_t> row(b.size() + 1);
  std::iota(row.begin(), row.end(), std::size_t{0});
  for (std::size_t i = 1; i <= a.size(); ++i) {
    std::size_t diagonal = std::exchange(row[0], i);
    for (std::size_t j = 1; j <= b.size(); ++j) {
      const std::size_t changed = diagonal + (a[i - 1] == b[j - 1] ? 0 : 1);
      diagonal = std::exchange(row[j], std::min({row[j] + 1, row[j - 1] + 1, changed}));
    }
  }
  return row.back();
}

int RefuseCommand(const Program& program, const std::string& word) {
  const std::string name(program.name);
  std::string why = "unknown command " + GoQuoted(word) + " for " + GoQuoted(name);
  std::string near;
  for (const Command* command : Below(program, nullptr)) {
    if (Distance(word, command->name) <= 2 || command->name.starts_with(word)) {
      near += "\t" + std::string(command->name) + "\n";
    }
  }
  if (!near.empty()) why += "\n\nDid you mean this?\n" + near;
  std::fprintf(stderr, "Error: %s\nRun '%s --help' for usage.\n", why.c_str(), name.c_str());
  return Refuse(kExitError, why);
}

int RefuseFlags(const Program& program, const Command* command, const std::string& why) {
  const std::string usage = UsageText(program, command);
  std::fputs(program.plain ? "" : usage.c_str(), stdout);
  std::fflush(stdout);
  std::fprintf(stderr, "Error: %s\n%s\n", why.c_str(), program.plain ? usage.c_str() : "");
  return Refuse(kExitError, why);
}

int Help(const Program& program, const Command* command) {
  std::fputs(UsageText(program, command).c_str(), stdout);
  return 0;
}

std::string MissingFlags(const Command& command, const Flags& flags) {
  std::string missing;
  for (const std::string_view name : command.required) {
    if (!flags.Given(name)) missing += (missing.empty() ? "" : ", ") + GoQuoted(name);
  }
  return missing.empty() ? "" : "required flag(s) " + missing + " not set";
}

}  // namespace

int Run(const Program& program, std::vector<std::string> words) {
  const Command* command = nullptr;
  bool for_help = false;
  for (;;) {
    const std::size_t at = FirstArgument(words, Flags(AllFlags(program, command)));
    if (at == words.size()) break;
    if (command == nullptr && !for_help && words[at] == "help") {
      for_help = true;
    } else if (const Command* const next = Choose(Below(program, command), words[at]); next != nullptr) {
      command = next;
    } else if (command == nullptr && !for_help) {
      return RefuseCommand(program, words[at]);
    } else {
      break;
    }
    words.erase(words.begin() + static_cast<std::ptrdiff_t>(at));
  }
  Call call{Flags(AllFlags(program, command)), {}, words, {}};
  const Status parsed = call.flags.Parse(words, &call.arguments);
  if (!parsed.ok()) return RefuseFlags(program, command, parsed.message());
  if (for_help || call.flags.Is("help") || command == nullptr || command->run == nullptr) return Help(program, command);
  if (const std::string missing = MissingFlags(*command, call.flags); !missing.empty()) {
    return RefuseFlags(program, command, missing);
  }
  const int exit = command->run(call);
  return std::fflush(stdout) == 0 ? exit : Refuse(kExitError, "cannot write to standard output");
}

}  // namespace quorate::cli::etcdctl
