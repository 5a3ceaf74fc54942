// What `quorate serve` is told, and by whom: flags beat the environment, which beats the file, which beats what holds
// by itself. Called by serve.cc. Thread rule: one thread.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "base/result.h"
#include "node/config/config.h"

namespace quorate::cli {

// "QUORATE_DATA_DIR" of "data-dir".
std::string EnvVariableName(std::string_view flag);

struct Settings {
  server::ServeFlags flags;
  std::map<std::string_view, std::string> origins;  // of each flag that was given: "--name", "QUORATE_NAME" or the file
};

// `settings` has the flags of the command line; what they leave open is filled in. `file` may be empty.
Status LoadSettings(const std::string& file, Settings* settings);

// A file for --config: every flag with its meaning and what holds without it, as a comment; what was given is set.
std::string ExampleConfigFile(const Settings& settings);

// The same settings as such a file, each with its origin, and above them what would run. Says what is wrong instead,
// unreadable certificates among it. Opens no port and writes nothing.
Result<std::string> CheckSettings(const Settings& settings);

}  // namespace quorate::cli
