// Adds an option whose value is a cluster id in hexadecimal, as the commands and the logs print it.
#pragma once

#include <string>

#include "base/ids.h"

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace quorate::cli {

CLI::Option* AddClusterIdOption(CLI::App& command, const std::string& name, ClusterId* id, const std::string& help);

}  // namespace quorate::cli
