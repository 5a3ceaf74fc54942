// Merges the settings of `quorate serve` and records the origin of each. Flags override environment variables, which
// override the configuration file, which overrides the defaults. Not thread-safe.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "base/result.h"
#include "node/config/config.h"

namespace quorate::cli {

// Maps for example "data-dir" to "QUORATE_DATA_DIR".
std::string EnvVariableName(std::string_view flag);

struct Settings {
  server::ServeFlags flags;
  // Maps each flag that was set to its origin: "--name", "QUORATE_NAME" or the path of the file.
  std::map<std::string_view, std::string> origins;
};

// Fills in the flags that the command line did not set, from the environment and then from `file`, which may be empty.
// On entry, `settings` holds the command line's flags and their origins.
Status LoadSettings(const std::string& file, Settings* settings);

// Returns a file for --config that documents every flag. Flags that are set in `settings` appear as assignments, and
// the others as comments that show the default.
std::string ExampleConfigFile(const Settings& settings);

// Validates the settings, including whether the certificates can be read. Returns a summary of the member that would
// run, followed by the effective settings in --config format with their origins. Opens no port and writes nothing.
Result<std::string> CheckSettings(const Settings& settings);

// The parts of CheckSettings that `quorate etcd --check-config` uses too. The first makes the checks, and returns the
// summary. The second returns `setting` as a line that ends with its origin.
Result<std::string> CheckAndDescribeMember(const server::ServeConfig& config);
std::string LineWithOrigin(std::string setting, const std::string& origin);

}  // namespace quorate::cli
