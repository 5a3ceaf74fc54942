#include "agent/config/go_flags.h"

#include <algorithm>
#include <utility>

#include "toolkit/fields.h"
#include "toolkit/go_text.h"

namespace quorate::cli::consul {

std::optional<std::string> GoArguments::Find(std::string_view name) const {
  const auto found = std::ranges::find(flags.rbegin(), flags.rend(), name, &Given::name);
  return found == flags.rend() ? std::nullopt : std::optional(found->value);
}

Result<GoArguments> ParseGoFlags(std::span<const std::string> words, const std::vector<GoFlag>& known) {
  GoArguments arguments;
  auto next = words.begin();
  while (next != words.end() && next->size() > 1 && next->starts_with('-')) {
    const std::string& word = *next++;
    if (word == "--") break;
    const std::size_t start = word.starts_with("--") ? 2 : 1, equals = word.find('=');
    const std::string name = word.substr(start, equals - start);
    if (name.empty() || name.starts_with('-')) return Status::InvalidArgument("bad flag syntax: " + word);
    arguments.help = name == "h" || name == "help";
    if (arguments.help) return arguments;
    const auto flag = std::ranges::find(known, name, &GoFlag::name);
    if (flag == known.end()) return Status::InvalidArgument("flag provided but not defined: -" + name);
    std::string value = equals == std::string::npos ? "true" : word.substr(equals + 1);
    if (flag->is_switch) {
      const Result<bool> on = ParseBool(value);
      if (!on.ok()) return Status::InvalidArgument("invalid boolean value " + GoQuoted(value) + " for -" + name);
      value = *on ? "true" : "false";
    } else if (equals == std::string::npos) {
      if (next == words.end()) return Status::InvalidArgument("flag needs an argument: -" + name);
      value = *next++;
    }
    arguments.flags.push_back({name, std::move(value)});
  }
  arguments.positional.assign(next, words.end());
  return arguments;
}

std::string DescribeGoFlags(const std::vector<GoFlag>& flags) {
  constexpr std::size_t kHelpColumn = 34;
  std::string text;
  for (const GoFlag& flag : flags) {
    std::string line = "  -" + std::string(flag.name) + (flag.is_switch ? " " : "=<value> ");
    line.resize(std::max(line.size(), kHelpColumn), ' ');
    text.append(line).append(flag.help) += '\n';
  }
  return text;
}

}  // namespace quorate::cli::consul
