// Standard input as commands read it. Thread rule: one thread.
#pragma once

#include <optional>
#include <string>

#include "base/result.h"

namespace quorate::cli {

// Every byte until its end.
Result<std::string> ReadAllStdin();
// The next line as text (base/text.h) without its end; nothing behind the last one.
std::optional<Result<std::string>> ReadStdinLine();

}  // namespace quorate::cli
