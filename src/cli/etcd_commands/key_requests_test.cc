#include "cli/etcd_commands/key_requests.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

namespace quorate::cli::etcdctl {
namespace {

using etcdserverpb::RangeRequest;
using std::string_literals::operator""s;
using Words = std::vector<std::string>;

Invocation InvocationOf(std::vector<Flag> flags, const Words& words, bool as_etcdctl) {
  Invocation call{Flags(std::move(flags)), as_etcdctl};
  EXPECT_TRUE(call.flags.Parse(words, &call.arguments).ok());
  return call;
}

Result<RangeRequest> GetOf(const Words& words, bool as_etcdctl = false) {
  return BuildRangeRequest(InvocationOf(GetFlags(), words, as_etcdctl));
}

Result<etcdserverpb::PutRequest> PutOf(const Words& words) {
  return BuildPutRequest(InvocationOf(PutFlags(), words, false));
}

TEST(KeyRequestsTest, PrefixAndFromKeySelectRanges) {
  struct Case {
    Words words;
    KeyInterval expected;
  };
  const std::vector<Case> cases = {{{"a/", "--prefix"}, {"a/", "a0"}},
                                   {{"a\xff\xff", "--prefix"}, {"a\xff\xff", "b"}},
                                   {{"\xff", "--prefix"}, {"\xff", "\0"s}},
                                   {{"", "--prefix"}, {"\0"s, "\0"s}},
                                   {{"", "--from-key"}, {"\0"s, "\0"s}}};
  for (const auto& [words, expected] : cases) {
    const Result<RangeRequest> request = GetOf(words);
    ASSERT_TRUE(request.ok()) << request.status().message();
    EXPECT_EQ(request->key(), expected.key);
    EXPECT_EQ(request->range_end(), expected.end);
  }
}

TEST(KeyRequestsTest, ContradictoryGetIsRefused) {
  const std::vector<Words> cases = {{"a", "--prefix", "--from-key"},
                                    {"a", "b", "--prefix"},
                                    {"a", "b", "--from-key"},
                                    {""},
                                    {"a", "--keys-only", "--count-only"}};
  for (const Words& words : cases) {
    EXPECT_EQ(GetOf(words).status().code(), StatusCode::kInvalidArgument) << words.back();
  }
}

TEST(KeyRequestsTest, SortByAloneAscendsExceptInEtcdctl) {
  EXPECT_EQ(GetOf({"a", "--sort-by=modify"})->sort_order(), RangeRequest::ASCEND);
  EXPECT_EQ(GetOf({"a", "--sort-by=MODIFY"})->sort_target(), RangeRequest::MOD);
  EXPECT_EQ(GetOf({"a", "--sort-by=MODIFY", "--order=DESCEND"})->sort_order(), RangeRequest::DESCEND);
  EXPECT_EQ(GetOf({"a", "--sort-by=MODIFY"}, true)->sort_order(), RangeRequest::NONE);
}

TEST(KeyRequestsTest, LeaseIsHexadecimal) {
  EXPECT_EQ(PutOf({"a", "b", "--lease=32695410dcc0ca06"})->lease(), 0x32695410dcc0ca06);
  EXPECT_EQ(PutOf({"a", "b", "--lease=0"})->lease(), 0);
  for (const std::string bad : {"xyz", "-1", "1g", "ffffffffffffffff", ""}) {
    EXPECT_EQ(PutOf({"a", "b", "--lease=" + bad}).status().code(), StatusCode::kInvalidArgument) << bad;
  }
}

TEST(KeyRequestsTest, IgnoreValueAndIgnoreLeaseExcludeTheirCounterparts) {
  EXPECT_FALSE(PutOf({"a", "b", "--ignore-value"}).ok());
  EXPECT_TRUE(PutOf({"a", "--ignore-value"}).ok());
  EXPECT_FALSE(PutOf({"a", "b", "--lease=1", "--ignore-lease"}).ok());
}

}  // namespace
}  // namespace quorate::cli::etcdctl
