#include <gtest/gtest.h>

#include <cstddef>
#include <string>

#include "base/time_units.h"
#include "coord/consul/result_collector.h"
#include "frontend/consul/request.h"
#include "frontend/consul/responses_testing.h"

namespace quorate::frontend::consul {
namespace {

class ConsulTxnRoutesTest : public testing::Test {
 protected:
  static constexpr char kNoResults[] = R"(200 {"Results":[],"Errors":null...)";

  static std::string Item(const std::string& kind, const std::string& verb, const std::string& fields) {
    return "{\"" + kind + R"(":{"Verb":")" + verb + "\"," + fields + "}}";
  }
  static std::string Kv(const std::string& verb, const std::string& key, const std::string& fields = "") {
    return Item("KV", verb, fields + R"("Key":")" + key + "\"");
  }
  static Strings CatalogItems(const std::string& verb) {
    return {Item("Node", verb, R"("Node":{"Node":"n2"})"),
            Item("Service", verb, R"("Node":"n1","Service":{"Service":"web"})"),
            Item("Check", verb, R"("Check":{"Node":"n1","Name":"c"})")};
  }
  static std::string Body(const Strings& items) {
    std::string body;
    for (const std::string& item : items) body.append(body.empty() ? "[" : ",").append(item);
    return body + "]";
  }
  static std::string Refusal(const std::string& reason) {
    return R"(409 {"Results":null,"Errors":[{"OpIndex":0,"What":")" + reason + "\"}]...";
  }
  void ExpectTxn(const Strings& items, const std::string& expected, const std::string& token = TestApi::kMaster) {
    ExpectResponses(server, {{"PUT txn", Body(items), expected}}, token);
  }

  TestApi server;
};

TEST_F(ConsulTxnRoutesTest, OnlyAReadOnlyTransactionReportsTheLeaderAndSkipsTheLog) {
  server.Apply({Op(Verb::kImport, Entry{.key = "a", .modify_index = 10})});
  const std::string entry =
      R"({"KV":{"LockIndex":0,"Key":"a","Flags":0,"Value":"dg==","CreateIndex":10,"ModifyIndex":11}})";
  const net::HttpResponse write =
      server.RoundTrip("PUT txn", Body({Kv("cas", "a", R"("Index":10,"Value":"dg==",)"), Kv("get", "a")}));
  EXPECT_PRED2(MatchesWithGaps, StatusAndBody(write),
               R"(200 {"Results":[{"KV":{..."Value":null...}},)" + entry + R"(],"Errors":null})");
  EXPECT_EQ(ResponseHeader(write, "X-Consul-Knownleader"), "absent");
  const int proposals = server.member.group.proposals;
  const net::HttpResponse read = server.RoundTrip("PUT txn", Body({Kv("get", "a")}));
  EXPECT_EQ(StatusAndBody(read),
            R"(200 {"Results":[)" + entry +
                R"(],"Errors":null,"Index":0,"LastContact":0,"KnownLeader":true,"ConsistencyLevel":""})");
  EXPECT_EQ(ResponseHeader(read, "X-Consul-Knownleader"), "true");
  EXPECT_EQ(server.member.group.proposals, proposals);
}

TEST_F(ConsulTxnRoutesTest, EveryInvalidOperationIsReportedAndNothingIsWritten) {
  ExpectTxn({Kv("set", "a"), Kv("set", ""), Item("Node", "set", R"("Node":{})")},
            R"(409 {"Results":null,"Errors":[{"OpIndex":1,"What":"Must provide key"},)"
            R"({"OpIndex":2,"What":"Must provide node"}]})");
  ExpectTxn({Kv("get", "a")}, Refusal(R"(key \"a\" doesn't exist)"));
  ExpectTxn({Kv("x", "a")}, R"(409 ..."unknown KV verb \"x\""}],"Index":0,...)");
  ExpectTxn({Item("Node", "lock", R"("Node":{})")}, Refusal(R"(unknown Node verb \"lock\")"));
  ExpectTxn({Item("Service", "set", R"("Service":{})")}, Refusal("Must provide service name with ID"));
  ExpectTxn({Item("Service", "set", R"("Service":{"Kind":"mesh-gateway"})")},
            "400 Failed to parse body: quorate has no service mesh...");
}

TEST_F(ConsulTxnRoutesTest, ItemRunsAtMostOneOperation) {
  ExpectTxn({"{}", R"({"KV":{"Verb":"delete-tree"},"Node":{"Verb":"x"}})"}, kNoResults);
}

TEST_F(ConsulTxnRoutesTest, KeyVerbNeedsItsRightAndUnreadableResultsAreOmitted) {
  server.Apply({Op(Verb::kImport, Entry{.key = "w/r", .modify_index = 10}), Op(Verb::kSet, Entry{"hidden"})});
  const std::string token =
      AddTokenWithRules(server, "t", R"(key_prefix "w" { policy = "write" } key "w/r" { policy = "read" })");
  const std::string denied = Refusal("Permission denied"), found = R"(200 ..."Key":"w/r"...)";
  for (const char* verb : {"set", "cas", "delete", "delete-cas", "lock", "unlock", "check-not-exists"})
    ExpectTxn({Kv(verb, "w/r")}, denied, token);
  for (const char* verb : {"check-index", "check-session"}) {
    ExpectTxn({Kv(verb, "hidden")}, denied, token);
    ExpectTxn({Kv(verb, "w/r", R"("Index":10,)")}, found, token);
  }
  for (const char* verb : {"get", "get-or-empty", "get-tree"}) ExpectTxn({Kv(verb, "hidden")}, kNoResults, token);
  ExpectTxn({Kv("get", "none")}, Refusal(R"(key \"none\" doesn't exist)"), token);
  ExpectTxn({Kv("get-tree", "w")}, found, token);
  ExpectTxn({Kv("delete-tree", "w")}, denied, token);
  ExpectTxn({Kv("delete-tree", "w/x"), Kv("check-not-exists", "w/x")}, kNoResults, token);
}

TEST_F(ConsulTxnRoutesTest, CatalogRecordsCanBeWrittenReadAndDeletedOnlyWithTheirRights) {
  const std::string records = R"(200 {"Results":[{"Node":{"ID":"","Node":"n2","Address":"","Datacenter":"dc1",...}},)"
                              R"({"Service":{"ID":"web","Service":"web","Tags":null,...}},)"
                              R"({"Check":{"Node":"n1","CheckID":"c",..."ServiceTags":null,...}}],"Errors":null...)";
  ExpectTxn(CatalogItems("set"), records);
  ExpectTxn(CatalogItems("get"), records);
  ExpectTxn(CatalogItems("get"), kNoResults, "");
  for (const std::string& item : CatalogItems("delete")) ExpectTxn({item}, Refusal("Permission denied"), "");
  for (const std::string& item : CatalogItems("delete-cas")) ExpectTxn({item}, Refusal("...index is stale"));
  ExpectTxn(CatalogItems("delete"), kNoResults);
  for (const std::string& item : CatalogItems("get")) ExpectTxn({item}, Refusal("...doesn't exist"));
}

TEST_F(ConsulTxnRoutesTest, CheckShowsTheLargeTagsOfItsService) {
  const std::string tag(5'000, 't');
  server.Apply({Op(Verb::kSet, Service{"n1", "web", "web", Strings{tag}})});
  ExpectTxn({Item("Check", "set", R"("Check":{"Node":"n1","CheckID":"id","Name":"c","ServiceID":"web"})")},
            R"(200 ..."CheckID":"id",..."ServiceTags":[")" + tag + "\"]...");
}

TEST_F(ConsulTxnRoutesTest, TransactionAtItsLimitsIsAcceptedAndALargerOneGets413) {
  TestApi limited([](Options& options, ApiContext&) {
    options.txn_operations_max = 2;
    options.txn_bytes_max = 200;
    options.value_bytes_max = 3;
  });
  const std::string item = Kv("set", "a", R"("Value":"YWJj",)");
  std::string largest = Body({item, item});
  largest.resize(200, ' ');
  ExpectResponses(limited,
                  {{"PUT txn", largest, "200 ..."},
                   {"PUT txn", largest + " ", "413 ... max size: 200 bytes. See --consul txn_max_req_len."},
                   {"PUT txn", Body({Kv("set", "a", R"("Value":"YWJjZA==",)")}), "413 ... too large (4 > 3 bytes)"},
                   {"PUT txn", Body({item, item, item}), "413 Transaction contains too many operations (3 > 2)"}});
  TestApi large_values([](Options& options, ApiContext&) { options.value_bytes_max = 600 << 10; });
  largest.resize(600 << 10, ' ');
  EXPECT_EQ(large_values.RoundTrip("PUT txn", largest).status, 200);
}

TEST_F(ConsulTxnRoutesTest, WithoutALeaderOnlyAnUnboundedStaleReadIsAnswered) {
  TestApi open([](Options& options, ApiContext&) { options.acl.enabled = false; });
  const std::string read = Body({Kv("get-tree", "a")});
  ExpectResponses(open, {{"PUT txn", read, kNoResults}});
  open.member.group.current_status.leadership.leader.reset();
  open.member.group.fate = replica::Fate::kNoLeader;
  open.member.AdvanceTime(2 * kSecond);
  ExpectResponses(open, {{"PUT txn", read, "500 No cluster leader"},
                         {"PUT txn?max_stale=1s", read, "500 No cluster leader"},
                         {"PUT txn?stale", read, R"(200 ..."KnownLeader":false...)"}});
}

TEST_F(ConsulTxnRoutesTest, WriteReservesResponseCapacityForWhatItReads) {
  const std::string value(70'000, 'v'), write = Kv("delete", "b"),
                                        token = AddTokenWithRules(server, "t", R"(key "b" { policy = "write" })");
  server.Apply({Op(Verb::kSet, Entry{"a", value}), Op(Verb::kSet, Entry{"ab", value})});
  const auto reserved = [this](const Strings& items, const std::string& secret = TestApi::kMaster) {
    TestExchange txn;
    server.Open(&txn, "PUT txn", Body(items), secret);
    server.RunUntilIdle();
    return txn.reserved;
  };
  const std::size_t entry_bytes = 1 + value.size() + kResultOverheadBytes;
  EXPECT_EQ(reserved({Kv("get", "a")}), 0U);
  EXPECT_EQ(reserved({write, Kv("check-session", "a")}), 0U);
  EXPECT_EQ(reserved({write, Kv("get", "a"), Kv("get-or-empty", "a")}), 2 * entry_bytes);
  EXPECT_EQ(reserved({write, Kv("get-tree", "a")}), 2 * entry_bytes + 1);
  EXPECT_LE(reserved({write, Kv("get-tree", "a")}, token), entry_bytes);
  const std::string get_node = CatalogItems("get")[0];
  EXPECT_EQ(reserved({write, get_node, get_node}), 2 * kJsonBytesMax);
  EXPECT_EQ(reserved({write, Repeated(200, get_node)}), kResultBytesMax);
}

}  // namespace
}  // namespace quorate::frontend::consul
