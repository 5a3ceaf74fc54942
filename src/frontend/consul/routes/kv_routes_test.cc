#include <gtest/gtest.h>

#include <string>

#include "frontend/consul/responses_testing.h"

namespace quorate::frontend::consul {
namespace {

class ConsulKvRoutesTest : public testing::Test {
 protected:
  // The keys get the indexes 11 to 15.
  ConsulKvRoutesTest() {
    Index index = 10;
    for (const char* key : {"a", "b/1", "b/2/x", "b/2/y", "c"})
      server.Apply({Op(Verb::kImport, Entry{.key = key, .value = "v", .modify_index = ++index})});
  }
  std::string HeaderFor(const std::string& line, const char* name) {
    return ResponseHeader(server.RoundTrip(line), name);
  }

  TestApi server;
};

TEST_F(ConsulKvRoutesTest, WrittenKeyIsReturnedAsJsonOrAsInertText) {
  const std::string json =
      R"(200 [{"LockIndex":0,"Key":"a","Flags":7,"Value":"bmV3","CreateIndex":11,"ModifyIndex":16}])";
  ExpectResponses(server, {{"PUT kv/a?flags=7", "new", "200 true"},
                           {"GET kv/a", "", json},
                           {"GET kv/a?recurse", "", json},
                           {"GET kv/a?raw", "", "200 new"},
                           {"GET kv/b", "", "404 "}});
  EXPECT_EQ(HeaderFor("GET kv/a", "X-Consul-Index"), "16");
  EXPECT_EQ(HeaderFor("GET kv/a?raw", "X-Content-Type-Options"), "nosniff");
  EXPECT_EQ(HeaderFor("GET kv/a?raw", "Content-Security-Policy"), "sandbox");
}

TEST_F(ConsulKvRoutesTest, WriteReportsItsIndexOnlyOnRequest) {
  EXPECT_EQ(HeaderFor("PUT kv/a?modify-index", "X-Consul-ModifyIndex"), "16");
  EXPECT_EQ(HeaderFor("PUT kv/a", "X-Consul-ModifyIndex"), "absent");
  EXPECT_EQ(HeaderFor("DELETE kv/a?modify-index", "X-Consul-ModifyIndex"), "absent");
}

TEST_F(ConsulKvRoutesTest, SeparatorAfterThePrefixGroupsKeyNamesButNotEntries) {
  ExpectResponses(server, {{"GET kv/?keys&separator=/", "", R"(200 ["a","b/","c"])"},
                           {"GET kv/b/?keys&seperator=/", "", R"(200 ["b/1","b/2/"])"},
                           {"GET kv/b?keys&separator=/2", "", R"(200 ["b/1","b/2"])"}});
  EXPECT_EQ(FieldOfEachItem(server.RoundTrip("GET kv/b?recurse&separator=/"), "Key"),
            (Strings{"b/1", "b/2/x", "b/2/y"}));
}

TEST_F(ConsulKvRoutesTest, PageHasItsOwnIndexAndNamesItsLastKeyUnlessItIsFinal) {
  const auto page = [this](const std::string& query) {
    const net::HttpResponse response = server.RoundTrip("GET kv/?keys&" + query);
    return Strings{response.body, ResponseHeader(response, "X-Quorate-After"),
                   ResponseHeader(response, "X-Consul-Index")};
  };
  EXPECT_EQ(page("limit=1"), (Strings{R"(["a"])", "a", "11"}));
  EXPECT_EQ(page("limit=2&after=a"), (Strings{R"(["b/1","b/2/x"])", "b/2/x", "13"}));
  EXPECT_EQ(page("limit=2&after=b/2/x"), (Strings{R"(["b/2/y","c"])", "absent", "15"}));
  EXPECT_EQ(page("limit=2&separator=/"), (Strings{R"(["a","b/"])", "b/2/y", "14"}));
}

TEST_F(ConsulKvRoutesTest, SizesCoverOnlyTheKeysThatTheTokenMayRead) {
  for (const char* line : {"PUT kv/s/f/1", "PUT kv/s/f/2", "PUT kv/s/f/hidden", "PUT kv/s/k"})
    ExpectResponses(server, {{line, "abc", "200 true"}});
  const std::string token =
      AddTokenWithRules(server, "t", R"(key_prefix "s" { policy = "read" } key "s/f/hidden" { policy = "deny" })");
  ExpectResponses(server,
                  {{"GET kv/s/?keys&separator=/&sizes", "",
                    R"(200 [{"Key":"s/f/","Count":2,"Bytes":6},{"Key":"s/k","Count":1,"Bytes":3}])"}},
                  token);
}

TEST_F(ConsulKvRoutesTest, EmptyListIsNotFoundExceptForTheKeyNamesOfTheRoot) {
  ExpectResponses(server, {{"DELETE kv/?recurse", "", "200 true"},
                           {"GET kv/?keys", "", "200 []"},
                           {"GET kv/?recurse", "", "404 "},
                           {"GET kv/b?keys", "", "404 "}});
}

TEST_F(ConsulKvRoutesTest, ReadAtTheCurrentIndexBlocksUntilItsKeysChange) {
  TestExchange key, tree;
  server.Open(&key, "GET kv/b/1?raw&index=12");
  server.Open(&tree, "GET kv/b/?keys&index=14");
  server.RoundTrip("PUT kv/c");
  EXPECT_FALSE(key.result || tree.result);
  server.RoundTrip("DELETE kv/b/1");
  EXPECT_EQ(StatusAndBody(key.result.value()), "404 ");
  EXPECT_EQ(StatusAndBody(tree.result.value()), R"(200 ["b/2/x","b/2/y"])");
}

TEST_F(ConsulKvRoutesTest, CasSucceedsOnlyAtTheCurrentIndex) {
  ExpectResponses(server, {{"PUT kv/a?cas=0", "", "200 false"},
                           {"PUT kv/a?cas=11", "new", "200 true"},
                           {"DELETE kv/a?cas=11", "", "200 false"},
                           {"DELETE kv/a?cas=16", "", "200 true"},
                           {"PUT kv/a?cas=0", "", "200 true"}});
}

TEST_F(ConsulKvRoutesTest, LockIsHeldByOneValidSessionUntilThatSessionReleasesIt) {
  const std::string first(36, '1'), second(36, '2'), acquire = "PUT kv/a?acquire=", release = "PUT kv/a?release=";
  server.Apply({Op(Verb::kSet, Session{first, "", "n1"}), Op(Verb::kSet, Session{second, "", "n1"})});
  ExpectResponses(server, {{acquire, "", "500 missing session"},
                           {acquire + "x", "", "500 failed session lookup: index error: UUID must be 36 characters"},
                           {acquire + first, "", "200 true"},
                           {acquire + second, "", "200 false"},
                           {release + second, "", "200 false"},
                           {release + "x", "", "200 false"},
                           {release + first, "", "200 true"},
                           {acquire + second, "", "200 true"}});
}

TEST_F(ConsulKvRoutesTest, InvalidRequestIsRefused) {
  for (const char* line : {"GET kv/", "PUT kv/", "DELETE kv/"})
    ExpectResponses(server, {{line, "", "400 Missing key name"}});
  for (const char* line : {"GET kv/?keys&limit=x", "PUT kv/a?flags=x", "PUT kv/a?cas=x", "DELETE kv/a?cas=x"})
    ExpectResponses(server, {{line, "", R"(500 strconv.ParseUint: parsing "x": invalid syntax)"}});
  ExpectResponses(server, {{"PUT kv/a?release=r&acquire=a", "", "400 Conflicting flags: acquire=a&release=r"},
                           {"DELETE kv/a?recurse&cas=1", "", "400 Conflicting flags: cas=1&recurse="},
                           {"PUT kv/a", std::string((512 << 10) + 1, 'v'),
                            "413 ... 524288 bytes. See --consul kv_max_value_size."}});
}

TEST_F(ConsulKvRoutesTest, TokenSeesAndChangesOnlyTheKeysThatItsRulesAllow) {
  const std::string token =
      AddTokenWithRules(server, "t", R"(key_prefix "b" { policy = "write" } key "b/1" { policy = "read" })");
  for (const char* line : {"GET kv/a", "PUT kv/b/1", "DELETE kv/b/1", "DELETE kv/b?recurse"})
    ExpectResponses(server, {{line, "", "403 Permission denied"}}, token);
  ExpectResponses(server,
                  {{"DELETE kv/b/2?recurse", "", "200 true"},
                   {"GET kv/?keys", "", R"(200 ["b/1"])"},
                   {"GET kv/b/1?raw", "", "200 v"}},
                  token);
  // A list of unreadable keys has the index of the ACLs, so it does not reveal when the keys change.
  EXPECT_EQ(ResponseHeader(server.RoundTrip("GET kv/a?keys", "", token), "X-Consul-Index"), "16");
}

TEST(ConsulKvOptionsTest, KeyListPolicyRequiresTheListRight) {
  TestApi server([](Options& options, ApiContext&) { options.acl.key_list_policy = true; });
  ExpectResponses(
      server, {{"GET kv/a?keys", "", "403 Permission denied"}, {"GET kv/b?keys", "", "404 "}},
      AddTokenWithRules(server, "t", R"(key_prefix "a" { policy = "read" } key_prefix "b" { policy = "list" })"));
}

TEST(ConsulKvOptionsTest, WithoutAclsAWriteIsProposedWithoutAReadBarrier) {
  TestApi server([](Options& options, ApiContext&) { options.acl.enabled = false; });
  server.member.group.fate = replica::Fate::kTimedOut;
  for (const char* line : {"PUT kv/a", "DELETE kv/a"})
    ExpectResponses(server, {{line, "", "500 leadership lost while committing log"}});
}

}  // namespace
}  // namespace quorate::frontend::consul
