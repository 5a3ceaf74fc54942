// Supports Consul's `ca_path`, a directory of CA certificates, on top of TLS options that take a single file.
#pragma once

#include <string>

#include "base/result.h"

namespace quorate::cli::consul {

// Concatenates the files in `directory` into a file in memory that lasts until the process exits, and returns its path.
// Blocks. Any thread.
Result<std::string> BundleCaDirectory(const std::string& directory);

}  // namespace quorate::cli::consul
