// Parses the command line of `quorate`, and is the one place that decides between a flag, its environment variable and
// its default. `quorate serve` also has a file, and merges its settings itself (toolkit/settings.h). Not thread-safe.
//
// The rules:
//  1. Only the command that was typed reads variables.
//  2. A flag that was typed beats its variable. An empty variable counts as unset.
//  3. A flag also beats the variable of another flag that selects the same thing, as --data-dir and --endpoints do.
#pragma once

#include <string>
#include <vector>

namespace CLI {
class App;
}

namespace quorate::cli {

// `words` are those of ArrangeWords. Like CLI::App::parse, it throws CLI::ParseError.
void ParseCommandLine(CLI::App& app, std::vector<std::string> words);

}  // namespace quorate::cli
