// What people save as a text file, or pipe into a command, as the text that they mean. Windows' editors begin a file
// with a byte order mark or write UTF-16, and end lines with "\r\n". Every reader of a file that people write asks
// here. Thread rule: pure.
#pragma once

#include <string>

#include "base/result.h"

namespace quorate {

// `bytes` without the mark, with lines that end in "\n". INVALID_ARGUMENT: it is in UTF-16; the message begins
// with `name` and says what to do.
Result<std::string> NormalizeText(std::string bytes, const std::string& name);

}  // namespace quorate
