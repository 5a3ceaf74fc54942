#include "coord/auth/ranges.h"

#include <iterator>
#include <utility>

namespace quorate::coord {
namespace {

constexpr std::string_view kOpenEnd("\0", 1);

// As the ends of KeyRanges: empty = open.
std::string EndOf(std::string_view key, std::string_view end) {
  if (end == kOpenEnd) return {};
  if (!end.empty()) return std::string(end);
  std::string after(key);
  after += '\0';  // the next key
  return after;
}

bool EndsBefore(const std::string& end, std::string_view key) {
  return !end.empty() && end < key;
}
// Whether `a` is at least as far as `b`; both as EndOf gives them.
bool Reaches(const std::string& a, const std::string& b) {
  return a.empty() || (!b.empty() && a >= b);
}

}  // namespace

void KeyRanges::Add(std::string_view key, std::string_view end) {
  std::string from(key);
  std::string to = EndOf(key, end);
  if (!to.empty() && to <= from) return;
  // Those that touch it become one with it.
  auto next = ends_.upper_bound(key);
  if (next != ends_.begin() && !EndsBefore(std::prev(next)->second, key)) {
    if (Reaches(std::prev(next)->second, to)) return;
    from = (--next)->first;
  }
  for (; next != ends_.end() && !EndsBefore(to, next->first); next = ends_.erase(next)) {
    if (!Reaches(to, next->second)) to = std::move(next->second);
  }
  ends_.emplace_hint(next, std::move(from), std::move(to));
}

bool KeyRanges::Cover(std::string_view key, std::string_view end) const {
  const auto after = ends_.upper_bound(key);
  if (after == ends_.begin()) return false;
  const std::string& to = std::prev(after)->second;
  if (!to.empty() && to <= key) return false;  // `key` lies behind it
  return Reaches(to, EndOf(key, end));
}

}  // namespace quorate::coord
