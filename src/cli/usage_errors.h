// Turns the errors of the command line's parser into messages that say what the user probably meant.
#pragma once

#include <string>
#include <vector>

namespace CLI {
class App;
class Error;
}  // namespace CLI

namespace quorate::cli {

// Returns the commands that may follow `app`. Those of the top command include the other programs, such as etcdctl.
std::vector<std::string> CommandNames(const CLI::App& app);

// Returns the whole message for `error`, which parsing with the top command `app` has thrown. The message names the
// command that it is about, and where to read on.
std::string ExplainUsageError(const CLI::App* app, const CLI::Error& error);

}  // namespace quorate::cli
