// EditDistance measures how much two words differ. Any thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <utility>
#include <vector>

namespace quorate {

// Counts the insertions, deletions and substitutions that turn `a` into `b`. A swap of two adjacent characters costs
// `swap_cost`, so 1 gives the Damerau-Levenshtein distance, and 2 the Levenshtein distance.
inline std::size_t EditDistance(std::string_view a, std::string_view b, std::size_t swap_cost) {
  std::vector<std::size_t> older_row;
  std::vector<std::size_t> previous_row(b.size() + 1);
  for (std::size_t j = 0; j <= b.size(); ++j) previous_row[j] = j;
  for (std::size_t i = 1; i <= a.size(); ++i) {
    std::vector<std::size_t> row(b.size() + 1, i);
    for (std::size_t j = 1; j <= b.size(); ++j) {
      row[j] = std::min({previous_row[j] + 1, row[j - 1] + 1, previous_row[j - 1] + (a[i - 1] == b[j - 1] ? 0 : 1)});
      const bool swapped = i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1];
      if (swapped) row[j] = std::min(row[j], older_row[j - 2] + swap_cost);
    }
    older_row = std::move(previous_row);
    previous_row = std::move(row);
  }
  return previous_row.back();
}

}  // namespace quorate
