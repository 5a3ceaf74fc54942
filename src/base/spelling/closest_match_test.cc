#include "base/spelling/closest_match.h"

#include <gtest/gtest.h>

namespace quorate {
namespace {

TEST(ClosestMatchTest, MistypedNameYieldsClosestCandidate) {
  const std::vector<std::string_view> candidates{"name", "data-dir", "listen-etcd", "listen-peer", "get", "put"};
  EXPECT_EQ(ClosestMatch("listen-ectd", candidates), "listen-etcd") << "two letters swapped are one mistake";
  EXPECT_EQ(ClosestMatch("datadir", candidates), "data-dir");
  EXPECT_EQ(ClosestMatch("names", candidates), "name");
  EXPECT_EQ(ClosestMatch("gte", candidates), "get");
  EXPECT_EQ(ClosestMatch("colour", candidates), "");
  EXPECT_EQ(ClosestMatch("", candidates), "");
  EXPECT_EQ(ClosestMatch("x", {}), "");
}

}  // namespace
}  // namespace quorate
