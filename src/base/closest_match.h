// What somebody meant who mistyped a name: a flag, a key of a file, a command. Thread rule: pure.
#pragma once

#include <string_view>
#include <vector>

namespace quorate {

// The one that takes the fewest letters added, left out, exchanged or swapped; empty when none is close.
std::string_view ClosestMatch(std::string_view input, const std::vector<std::string_view>& candidates);

}  // namespace quorate
