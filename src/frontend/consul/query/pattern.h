// Pattern is a client-supplied regular expression in Go's syntax. It uses bounded memory and matches in linear time. It
// is immutable, and may be used on any thread.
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

  // Returns an empty string if the pattern is valid. An invalid pattern matches nothing.
  std::string error() const;
  // Returns true if the pattern matches anywhere in `text`.
  bool Matches(std::string_view text) const;
  // Returns the whole match followed by the capture groups, or an empty vector if there is no match.
  std::vector<std::string> Groups(std::string_view text) const;

  // The time of a match is at most proportional to the length of the text times the number of instructions.
  std::size_t instructions() const;
  std::size_t group_count() const;
  // Returns the worst-case cost of matching `text`, in the units of Output::ChargeWork.
  std::uint64_t CostOf(std::string_view text) const { return 4 * instructions() * (text.size() + 1); }
  // Returns the worst-case cost of compiling `text`. A three-byte Unicode class can take a fraction of a millisecond.
  static std::uint64_t CostOfCompiling(std::string_view text) { return text.size() * (8 << 10); }

 private:
  std::shared_ptr<const re2::RE2> compiled_;
};

}  // namespace quorate::frontend::consul
