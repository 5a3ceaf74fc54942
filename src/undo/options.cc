#include "undo/options.h"

#include <fnmatch.h>

#include <algorithm>

#include "base/prefix.h"
#include "coord/znode/paths.h"

namespace quorate::cli::undo {
namespace {

bool IsInRange(const Options& options, const std::string& key) {
  if (key == options.key) return true;
  if (!options.prefix) return false;
  return key.starts_with(options.kind == coord::kZnodeKind ? coord::ChildOf(options.key, "") : options.key);
}

bool MatchesAny(const std::vector<std::string>& patterns, std::string key) {
  std::ranges::replace(key, '\0', '\1');  // fnmatch would take it for the key's end.
  const auto matches = [&key](const std::string& pattern) { return ::fnmatch(pattern.c_str(), key.c_str(), 0) == 0; };
  return std::ranges::any_of(patterns, matches);
}

}  // namespace

bool Options::Selects(const std::string& candidate) const {
  if (!IsInRange(*this, candidate)) return false;
  if (!has_filters()) return true;
  if (candidate < first_key || (!end_key.empty() && candidate >= end_key)) return false;
  return (patterns.empty() || MatchesAny(patterns, candidate)) && !MatchesAny(excluded_patterns, candidate);
}

bool Options::CoversRange(const std::string& first, const std::string& end) const {
  if (!prefix || !IsInRange(*this, first)) return false;
  if (kind == coord::kZnodeKind) return true;

  constexpr std::string_view kUnbounded("\0", 1);
  const std::string own_end = PrefixEnd(key);
  return own_end == kUnbounded || (end != kUnbounded && end <= own_end);
}

}  // namespace quorate::cli::undo
