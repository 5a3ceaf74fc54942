// Reads standard input for commands. Not thread-safe.
#pragma once

#include <optional>
#include <string>

#include "base/result.h"

namespace quorate::cli {

// Returns all bytes up to the end of input, unmodified.
Result<std::string> ReadAllStdin();
// Returns the next line, normalized by NormalizeText and without its line ending. Returns nullopt at the end of input.
std::optional<Result<std::string>> ReadStdinLine();

}  // namespace quorate::cli
