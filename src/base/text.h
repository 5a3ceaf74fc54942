// NormalizeText cleans up text that a user has saved in a file or piped into a command. Windows editors may add a byte
// order mark, write UTF-16, or end lines with "\r\n". Every reader of user-written files should call it.
#pragma once

#include <string>

#include "base/result.h"

namespace quorate {

// Removes a UTF-8 byte order mark and converts line endings to "\n". For UTF-16 input, returns INVALID_ARGUMENT with a
// message that starts with `name`.
Result<std::string> NormalizeText(std::string bytes, const std::string& name);

}  // namespace quorate
