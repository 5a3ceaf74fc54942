// The kinds of all flags and arguments of all commands, and with them how each value is read: a time is "1h30m" and a
// size "8GiB" everywhere. Called once for the whole command line, before it is parsed. Thread rule: one thread.
// Invariant: a flag that takes a value has a kind here or in server::ServeFlagSpecs; flag_kinds_test.cc asks each.
#pragma once

#include <optional>

#include "node/config/config.h"

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace quorate::cli {

// Nothing: of a flag without a value, or of one that is not in the table.
std::optional<server::FlagKind> FlagKindOf(const CLI::Option& option);

// From now on the options of `app` and of all its commands take times, sizes and lists as people write them. Times
// arrive at their variables as seconds, sizes as bytes. What is given twice: the last counts; lists are joined.
void InstallFlagParsers(CLI::App& app);

}  // namespace quorate::cli
