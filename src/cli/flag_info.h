// What --help, the manual page and the completions say of a flag, from CLI11's objects and the list of the server's
// flags. Thread rule: pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace quorate::cli {

// `quorate serve`, whose flags are server::ServeFlagSpecs; `dtx serve` is another one.
bool IsServeCommand(const CLI::App& command);

struct FlagInfo {
  std::vector<std::string> names;  // with their dashes; of an argument its name alone
  std::string value_name;          // what it takes: "HOST:PORT"; empty: nothing, a switch
  std::string default_value;       // what holds without it, with its unit; empty: nothing
  std::string unit;                // of a number that stands alone
  std::string env_variable;        // of the environment
  std::string description;
  bool common = true;  // of the server's many: --help explains it

  std::string FullDescription() const;  // the text with all the others behind it
};
FlagInfo GetFlagInfo(const CLI::App& command, const CLI::Option& option);

// How a client reaches the server and who it is: the same flags for every command that has them.
inline constexpr std::string_view kConnectionSection = "Connection";

struct FlagSection {
  std::string title;
  std::vector<const CLI::Option*> flags;
};
// The flags of a command that are shown, in groups; without its arguments.
std::vector<FlagSection> FlagSections(const CLI::App& command);
std::vector<const CLI::Option*> PositionalArguments(const CLI::App& command);

}  // namespace quorate::cli
