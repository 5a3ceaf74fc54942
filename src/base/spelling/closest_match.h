// ClosestMatch suggests a correction for a mistyped name, such as a flag, a configuration key or a command.
#pragma once

#include <string_view>
#include <vector>

namespace quorate {

// Returns the candidate with the smallest edit distance from `input`, counting insertions, deletions, substitutions and
// transpositions. Returns an empty view if no candidate is close.
std::string_view ClosestMatch(std::string_view input, const std::vector<std::string_view>& candidates);

}  // namespace quorate
