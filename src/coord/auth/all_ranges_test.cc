// Tests KeyRanges exhaustively: every sequence of three granted ranges over a few keys, against every requested range.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "coord/auth/ranges.h"

namespace quorate::coord {
namespace {

constexpr unsigned kSegments = 5;  // [a, b), [b, c), [c, d), [d, e), and everything from e on.

struct TestRange {
  std::string key, end;
  unsigned bits = 0;
};

std::vector<TestRange> AllRanges() {
  std::vector<TestRange> all;
  for (unsigned from = 0; from < kSegments; ++from) {
    for (unsigned to = from + 1; to <= kSegments; ++to) {
      const std::string end = to == kSegments ? std::string(1, '\0') : std::string(1, static_cast<char>('a' + to));
      all.push_back({std::string(1, static_cast<char>('a' + from)), end, (1U << to) - (1U << from)});
    }
  }
  return all;
}

TEST(AllRangesTest, RangeIsCoveredOnlyIfEveryKeyIsGranted) {
  const std::vector<TestRange> all = AllRanges();
  for (const TestRange& first : all) {
    for (const TestRange& second : all) {
      for (const TestRange& third : all) {
        KeyRanges ranges;
        for (const TestRange* granted : {&first, &second, &third}) ranges.Add(granted->key, granted->end);
        const unsigned granted = first.bits | second.bits | third.bits;
        for (const TestRange& requested : all) {
          ASSERT_EQ(ranges.Cover(requested.key, requested.end), (requested.bits & ~granted) == 0)
              << granted << " does not tell of " << requested.bits;
        }
      }
    }
  }
}

}  // namespace
}  // namespace quorate::coord
