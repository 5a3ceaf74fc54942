// Lets one fuzz target serve several small parsers, because each program costs a link. The first byte of an input
// selects the parser.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "fuzz/target.h"

namespace quorate::fuzz {

struct Parser {
  std::vector<std::string> (*seeds)();
  bool (*run)(std::string_view input);  // Returns whether the parser accepted the input.
};

// CHECKs that each seed is accepted. Mutations of a refused seed would test little more than the first refusal.
inline std::vector<std::string> SeedsOf(std::span<const Parser> parsers) {
  std::vector<std::string> all;
  for (std::size_t i = 0; i < parsers.size(); ++i) {
    for (const std::string& seed : parsers[i].seeds()) {
      CHECK(parsers[i].run(seed)) << "parser " << i << " refuses its seed " << seed;
      all.push_back(static_cast<char>(i) + seed);
    }
  }
  return all;
}

inline void RunSelected(std::span<const Parser> parsers, std::string_view input) {
  if (input.empty()) return;
  // An exact copy on the heap lets AddressSanitizer see a read just past the end.
  const std::vector<char> copy(input.begin() + 1, input.end());
  parsers[static_cast<unsigned char>(input[0]) % parsers.size()].run({copy.data(), copy.size()});
}

}  // namespace quorate::fuzz
