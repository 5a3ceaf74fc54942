// Assigns a kind (time, size, list, number or text) to every flag and positional argument, so that all commands accept
// the same value syntax, such as "1h30m" for a time and "8GiB" for a size. Not thread-safe.
//
// Every flag that takes a value must have a kind, either in flag_kinds.cc or in server::ServeFlagSpecs.
// flag_kinds_test.cc checks this.
#pragma once

#include <optional>

#include "node/config/config.h"

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace quorate::cli {

// Returns nullopt if the option takes no value or has no registered kind.
std::optional<server::FlagKind> FlagKindOf(const CLI::Option& option);

// Installs the value parsers on the options of `app` and of all its subcommands. Call it once, after the commands are
// registered and before the command line is parsed. Times are converted to seconds and sizes to bytes. If a flag is
// repeated, the last value wins, except that the values of a list flag are joined.
void InstallFlagParsers(CLI::App& app);

}  // namespace quorate::cli
