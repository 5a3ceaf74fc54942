#include "undo/value_diff.h"

#include <algorithm>
#include <cstdint>
#include <span>
#include <vector>

#include "toolkit/json.h"
#include "toolkit/output.h"

namespace quorate::cli::undo {
namespace {

using Lines = std::span<const std::string_view>;

struct DiffLine {
  char sign = ' ';
  std::string_view text;
};

bool IsText(std::string_view value) {
  return IsUtf8(value) && value.find('\0') == std::string_view::npos;
}

// Each line keeps its line feed, so that one that is missing at the end counts as a change.
std::vector<std::string_view> SplitLines(std::string_view text) {
  std::vector<std::string_view> lines;
  while (!text.empty()) {
    lines.push_back(text.substr(0, std::min(text.find('\n'), text.size() - 1) + 1));
    text.remove_prefix(lines.back().size());
  }
  return lines;
}

// Uses the longest common subsequence. If its table would be too large, all lines count as removed and added.
void CompareLines(Lines before, Lines after, std::vector<DiffLine>* diff) {
  constexpr std::size_t kTableCellsMax = 4'000'000;
  const std::size_t width = after.size() + 1;
  const bool fits = (before.size() + 1) * width <= kTableCellsMax;
  std::vector<std::uint32_t> table(fits ? (before.size() + 1) * width : 0);
  const auto common = [&](std::size_t i, std::size_t j) { return fits ? table[i * width + j] : 0; };
  for (std::size_t i = fits ? before.size() : 0; i-- > 0;) {
    for (std::size_t j = after.size(); j-- > 0;) {
      table[i * width + j] =
          before[i] == after[j] ? common(i + 1, j + 1) + 1 : std::max(common(i + 1, j), common(i, j + 1));
    }
  }

  for (std::size_t i = 0, j = 0; i < before.size() || j < after.size();) {
    if (i < before.size() && j < after.size() && before[i] == after[j]) {
      diff->push_back({' ', before[i++]});
      ++j;
    } else if (j == after.size() || (i < before.size() && common(i + 1, j) >= common(i, j + 1))) {
      diff->push_back({'-', before[i++]});
    } else {
      diff->push_back({'+', after[j++]});
    }
  }
}

std::vector<DiffLine> CompareTexts(Lines before, Lines after) {
  const std::size_t shorter = std::min(before.size(), after.size());
  std::size_t head = 0, tail = 0;
  while (head < shorter && before[head] == after[head]) ++head;
  while (head + tail < shorter && before[before.size() - 1 - tail] == after[after.size() - 1 - tail]) ++tail;

  std::vector<DiffLine> diff;
  for (const std::string_view line : before.first(head)) diff.push_back({' ', line});
  CompareLines(before.subspan(head, before.size() - head - tail), after.subspan(head, after.size() - head - tail),
               &diff);
  for (const std::string_view line : before.last(tail)) diff.push_back({' ', line});
  return diff;
}

}  // namespace

std::string DiffValues(std::string_view before, std::string_view after) {
  if (before == after) return {};
  if (!IsText(before) || !IsText(after))
    return "Binary values differ: " + std::to_string(before.size()) + " and " + std::to_string(after.size()) +
           " bytes.\n";

  constexpr std::size_t kContextLines = 3;
  const std::vector<DiffLine> diff = CompareTexts(SplitLines(before), SplitLines(after));
  const bool only_one_ends_its_line =
      !before.empty() && !after.empty() && before.ends_with('\n') != after.ends_with('\n');
  std::string text;
  bool has_skipped = false;
  for (std::size_t i = 0; i < diff.size(); ++i) {
    const std::size_t first = i - std::min(i, kContextLines);
    const auto nearby = std::span(diff).subspan(first, std::min(diff.size(), i + kContextLines + 1) - first);
    if (std::ranges::all_of(nearby, [](const DiffLine& line) { return line.sign == ' '; })) {
      if (!has_skipped) text += "...\n";
      has_skipped = true;
      continue;
    }

    has_skipped = false;
    const std::string_view line = diff[i].text;
    const bool is_complete = line.ends_with('\n');
    text += diff[i].sign + Printable(line.substr(0, line.size() - (is_complete ? 1 : 0))) + "\n";
    if (!is_complete && only_one_ends_its_line) text += "\\ No newline at the end\n";
  }
  return text;
}

}  // namespace quorate::cli::undo
