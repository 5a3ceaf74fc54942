// Functions for text that users write or copy. They may be called on any thread.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace quorate {

// Every reader of user-written files should call this, because Windows editors may add a byte order mark, write UTF-16,
// or end lines with "\r\n".
//
// Removes a UTF-8 byte order mark and converts line endings to "\n". For UTF-16 input, returns INVALID_ARGUMENT with a
// message that starts with `name`.
Result<std::string> NormalizeText(std::string bytes, const std::string& name);

// Returns `text` as one word of a shell command, in quotes if necessary. Returns `placeholder` if `text` is empty.
std::string ShellQuote(const std::string& text, std::string_view placeholder = "''");

}  // namespace quorate
