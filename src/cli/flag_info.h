// Describes flags for --help, the manual page and shell completions. The descriptions come from CLI11's options and
// from server::ServeFlagSpecs. The functions keep no state and may run on any thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace quorate::cli {

// Returns true for `quorate serve`, whose flags are defined by server::ServeFlagSpecs, but not for `quorate dtx serve`.
bool IsServeCommand(const CLI::App& command);

struct FlagInfo {
  std::vector<std::string> names;  // With dashes. A positional argument has only its bare name.
  std::string value_name;          // For example "HOST:PORT". Empty for a switch.
  std::string default_value;       // Includes the unit. Empty if there is no default.
  std::string unit;                // The unit assumed for a number without a suffix.
  std::string env_variable;
  std::string description;
  bool common = true;  // If false, --help lists only the name, and --help-all explains the flag.

  // Returns the description, followed by the default, the unit and the environment variable in parentheses.
  std::string FullDescription() const;
};
FlagInfo GetFlagInfo(const CLI::App& command, const CLI::Option& option);

// Title of the section with the endpoint, TLS and credential flags, which are the same for all client commands.
inline constexpr std::string_view kConnectionSection = "Connection";

struct FlagSection {
  std::string title;
  std::vector<const CLI::Option*> flags;
};
// Returns the visible flags of `command`, grouped into sections. Positional arguments are not included.
std::vector<FlagSection> FlagSections(const CLI::App& command);
std::vector<const CLI::Option*> PositionalArguments(const CLI::App& command);

}  // namespace quorate::cli
