// Pattern: a regular expression that a client has written, in Go's syntax. Its memory is bounded, and it matches in
// linear time. No thread rule.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace re2 {
class RE2;
}

namespace quorate::frontend::consul {

class Pattern {
 public:
  explicit Pattern(const std::string& text);

  std::string error() const;                                     // empty: it is one. Otherwise it finds nothing
  bool Matches(std::string_view text) const;                     // anywhere in it
  std::vector<std::string> Groups(std::string_view text) const;  // the whole match first; none: no match

  // The time of a match is at most proportional to the length of the text times the number of instructions.
  std::size_t instructions() const;
  std::size_t group_count() const;
  // Returns the worst cost of matching `text`, in the units of Output::Spend.
  std::uint64_t CostOf(std::string_view text) const { return 4 * instructions() * (text.size() + 1); }
  // Returns the same for compiling `text`. A Unicode class of three bytes can take a fraction of a millisecond.
  static std::uint64_t CostOfCompiling(std::string_view text) { return text.size() * (8 << 10); }

 private:
  std::shared_ptr<const re2::RE2> compiled_;
};

}  // namespace quorate::frontend::consul
