// Pattern: a regular expression that a client has written, in Go's syntax. Its memory is bounded, and it matches in
// linear time. No thread rule.
#pragma once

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

  std::string fault() const;                                     // empty: it is one. Otherwise it finds nothing
  bool Finds(std::string_view text) const;                       // anywhere in it
  std::vector<std::string> Groups(std::string_view text) const;  // the whole match first; none: no match

 private:
  std::shared_ptr<const re2::RE2> compiled_;
};

}  // namespace quorate::frontend::consul
