// The program as this user typed it. Texts say "quorate get"; who ran build/release/quorate is told
// "build/release/quorate get", which works where they are. Thread rule: set by main() before anything else, then read.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace quorate::cli {

// `commands`: the words behind which a text means the program, as in "quorate get".
void SetProgramName(std::string_view invoked_as, std::vector<std::string> commands);

// `text` with the program in its hints as it was typed. What stands before a colon ("quorate get: ...") is no hint.
std::string WithProgramName(std::string text);

}  // namespace quorate::cli
