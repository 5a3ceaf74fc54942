#include "base/spelling/closest_match.h"

#include <cstddef>
#include <vector>

#include "base/spelling/edit_distance.h"

namespace quorate {
namespace {

constexpr std::size_t kCharsPerTypo = 3;  // One typo is allowed per this many characters.
constexpr std::size_t kInputLengthMax = 64;

}  // namespace

std::string_view ClosestMatch(std::string_view input, const std::vector<std::string_view>& candidates) {
  if (input.size() > kInputLengthMax) return {};
  std::string_view best;
  std::size_t min_distance = input.size() / kCharsPerTypo + 1;
  for (const std::string_view name : candidates) {
    const std::size_t distance = EditDistance(input, name, /*swap_cost=*/1);
    if (distance >= min_distance) continue;
    best = name;
    min_distance = distance;
  }
  return best;
}

}  // namespace quorate
