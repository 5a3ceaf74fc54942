// Parses a command line as Go's flag package does: -name, --name, -name=value or -name value. The flags end at "--" or
// at the first other word. Any thread.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace quorate::cli::consul {

struct GoFlag {
  std::string_view name;
  bool is_switch = false;  // A switch takes a value only in the form -name=value.
  std::string help = {};
};

struct GoArguments {
  struct Given {
    std::string name, value;  // The value of a switch is "true" or "false".
  };
  std::vector<Given> flags;
  std::vector<std::string> positional;
  bool help = false;

  std::optional<std::string> Find(std::string_view name) const;  // Returns the last value.
  std::string Text(std::string_view name) const { return Find(name).value_or(""); }
  bool IsOn(std::string_view name) const { return Find(name) == "true"; }
};

// Returns INVALID_ARGUMENT with Go's message.
Result<GoArguments> ParseGoFlags(std::span<const std::string> words, const std::vector<GoFlag>& known);
std::string DescribeGoFlags(const std::vector<GoFlag>& flags);

}  // namespace quorate::cli::consul
