// The types that every command of `quorate` uses.
//
// Each command has an Add function that registers its flags. If the command line selects the command, it stores an
// Action, which main runs. Exit statuses: 0 for success, 1 if the server or a check refused, 2 if the command could
// not run (bad flags, or no server).
#pragma once

#include <functional>
#include <string>
#include <vector>

namespace CLI {
class App;
}

namespace quorate::cli {

using Action = std::function<int()>;  // Runs the selected command and returns its exit status.

// Returns the path of this executable, for starting it again.
std::string SelfPath();

}  // namespace quorate::cli
