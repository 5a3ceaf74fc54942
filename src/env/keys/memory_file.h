// Gives a path to content that an interface reads only from files, such as the certificates of TlsOptions.
#pragma once

#include <string>

#include "base/result.h"

namespace quorate::env {

// Returns the path of a file that has `content`. The file is in memory, and exists only for this process and until it
// ends. Equal contents share one file, so repeated calls use up no descriptors. Any thread.
Result<std::string> MemoryFileWith(const std::string& content);

}  // namespace quorate::env
