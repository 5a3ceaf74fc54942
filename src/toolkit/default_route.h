// Functions that find the interface with this machine's default route. They may be called on any thread.
#pragma once

#include <string>

namespace quorate::cli {

// Returns the name of the interface that has the default route, or an empty string if there is none.
std::string DefaultInterface();
// Returns the IPv4 address of the interface that has the default route, or an empty string if there is none.
std::string DefaultHost();

}  // namespace quorate::cli
