#include "base/spelling/closest_match.h"

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

namespace quorate {
namespace {

constexpr std::size_t kCharsPerTypo = 3;  // One typo is allowed per this many characters.
constexpr std::size_t kInputLengthMax = 64;

// Computes the Damerau-Levenshtein distance row by row, keeping only the last two rows.
std::size_t EditDistance(std::string_view a, std::string_view b) {
  std::vector<std::size_t> older_row;
  std::vector<std::size_t> previous_row(b.size() + 1);
  for (std::size_t j = 0; j <= b.size(); ++j) previous_row[j] = j;
  for (std::size_t i = 1; i <= a.size(); ++i) {
    std::vector<std::size_t> row(b.size() + 1, i);
    for (std::size_t j = 1; j <= b.size(); ++j) {
      row[j] = std::min({previous_row[j] + 1, row[j - 1] + 1, previous_row[j - 1] + (a[i - 1] == b[j - 1] ? 0 : 1)});
      const bool swapped = i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1];
      if (swapped) row[j] = std::min(row[j], older_row[j - 2] + 1);
    }
    older_row = std::move(previous_row);
    previous_row = std::move(row);
  }
  return previous_row.back();
}

}  // namespace

std::string_view ClosestMatch(std::string_view input, const std::vector<std::string_view>& candidates) {
  if (input.size() > kInputLengthMax) return {};
  std::string_view best;
  std::size_t min_distance = input.size() / kCharsPerTypo + 1;
  for (const std::string_view name : candidates) {
    const std::size_t distance = EditDistance(input, name);
    if (distance >= min_distance) continue;
    best = name;
    min_distance = distance;
  }
  return best;
}

}  // namespace quorate
