// Tests the behaviour that all routes share: routing, consistency modes, loss of the leader, and counters.
#include "frontend/consul/api.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <tuple>
#include <vector>

#include "base/time_units.h"
#include "frontend/consul/responses_testing.h"
#include "requests/gate_testing.h"

namespace quorate::frontend::consul {
namespace {

class ConsulApiTest : public testing::Test {
 protected:
  void AdvanceSeconds(int seconds) {
    for (int second = 0; second < seconds; ++second) {
      server.clock.now_ns += kSecond;
      server.member.AdvanceTime(kSecond);
    }
  }
  void LoseLeader() {
    server.member.group.current_status.leadership.leader.reset();
    server.member.group.fate = replica::Fate::kNoLeader;
  }
  void RegainLeader() {
    server.member.group.current_status.leadership.leader = host::kSelf;
    server.member.group.fate = replica::Fate::kApplied;
  }

  TestApi server;
};

TEST_F(ConsulApiTest, UncleanPathRedirectsToTheEscapedCleanPathAndKeepsTheQuery) {
  net::HttpResponse response;
  server.api.Handle({"GET", "/v1/kv/a//my_app-1.conf%20%23?raw", ""},
                    [&response](const net::HttpResponse& sent) { response = sent; });
  EXPECT_EQ(StatusAndBody(response), "301 <a href=\"/v1/kv/a/my_app-1.conf%20%23\">Moved Permanently</a>.\n\n");
  EXPECT_EQ(response.headers, (net::HttpHeaders{{"Location", "/v1/kv/a/my_app-1.conf%20%23?raw"}}));
}

TEST_F(ConsulApiTest, IsolatedMemberFailsBlockingQueriesUnlessTheyAreStale) {
  for (int outage = 0; outage < 2; ++outage) {
    TestExchange consistent, stale;
    server.Open(&consistent, "GET kv/a?index=999");
    server.Open(&stale, "GET kv/a?index=999&stale");
    AdvanceSeconds(10);
    LoseLeader();
    AdvanceSeconds(4);
    EXPECT_FALSE(consistent.result);
    AdvanceSeconds(2);
    ASSERT_TRUE(consistent.result);
    EXPECT_EQ(StatusAndBody(*consistent.result), "500 No cluster leader");
    EXPECT_FALSE(stale.result);
    RegainLeader();
  }
}

TEST_F(ConsulApiTest, RepeatedCachedReadIsAHitThatReportsItsAgeAndNeedsNoLeader) {
  const auto headers = [](const char* known_leader, const char* last_contact, const net::HttpHeaders& of_cache) {
    net::HttpHeaders all{{"X-Consul-Effective-Consistency", "leader"},
                         {"X-Consul-Index", "1"},
                         {"X-Consul-Knownleader", known_leader},
                         {"X-Consul-Lastcontact", last_contact}};
    all.insert(all.end(), of_cache.begin(), of_cache.end());
    all.emplace_back("Vary", "Accept-Encoding");
    return all;
  };
  const std::string line = "GET health/service/web?cached";
  EXPECT_EQ(server.RoundTrip("GET health/service/web").headers, headers("true", "0", {}));
  EXPECT_EQ(server.RoundTrip(line).headers, headers("true", "0", {{"X-Cache", "MISS"}}));
  EXPECT_EQ(server.RoundTrip(line).headers, headers("true", "0", {{"X-Cache", "HIT"}, {"Age", "0"}}));
  LoseLeader();
  AdvanceSeconds(3);
  EXPECT_EQ(server.RoundTrip(line).headers, headers("false", "3000", {{"X-Cache", "HIT"}, {"Age", "3"}}));
  ExpectResponses(server, {{"GET health/service/db?cached", "", "500 No cluster leader"},
                           {line + "&max_stale=1s", "", "500 No cluster leader"}});
}

TEST_F(ConsulApiTest, ReadOnlyTransactionWithAStalenessBoundIsAnswered) {
  server.Apply({Op(Verb::kSet, Entry{"a", "v"})});
  TestExchange txn;
  server.Open(&txn, "PUT txn?max_stale=2s", R"([{"KV":{"Verb":"get","Key":"a"}}])");
  for (int task = 0; task < 100 && !txn.result; ++task) server.member.executor.RunFirst();
  ASSERT_TRUE(txn.result);
  EXPECT_EQ(Input(txn.result->body)["Results"].Items().at(0)["KV"]["Value"].Base64(), "v");
}

TEST_F(ConsulApiTest, FailedReadBarrierIsReportedWithConsulsError) {
  for (const auto& [fate, expected] : std::vector<std::tuple<replica::Fate, std::string>>{
           {replica::Fate::kTimedOut, "500 No cluster leader"},
           {replica::Fate::kLeaderLost, "500 No cluster leader"},
           {replica::Fate::kNotReady, "500 No cluster leader"},
           {replica::Fate::kOverloaded, "429 Rate limit reached, try again later"}}) {
    server.member.group.fate = fate;
    ExpectResponses(server, {{"GET kv/a", "", expected}, {"GET kv/a?stale", "", "404 "}});
  }
}

TEST_F(ConsulApiTest, CountersDistinguishDeniedFailedAndMalformedRequests) {
  requests::TestGate accounting(server.clock);
  requests::Client client(&accounting.gate, "192.0.2.1:4711");
  server.client = &client;
  const auto counters = server.api.group().requests = std::make_shared<RequestCounters>(2);
  for (const char* line :
       {"PUT kv/a", "GET kv/a", "GET query/none/execute", "GET kv/a?index=x", "GET kv/a?dc=mars", "GET kv/b?dc=mars"})
    server.RoundTrip(line);
  server.RoundTrip("PUT kv/a", "", "anonymous");
  const Api::Counts& counts = server.api.counts();
  EXPECT_EQ(std::tuple(counts.requests, counts.denied, counts.failed), std::tuple(7U, 1U, 2U));

  RequestCounts reads, writes;
  const auto ended = [](RequestCounts& of, StatusCode code) -> auto& { return of.ended.at(static_cast<int>(code)); };
  ended(reads, StatusCode::kOk) = ended(reads, StatusCode::kInternal) = 2;
  ended(reads, StatusCode::kInvalidArgument) = 1;
  ended(writes, StatusCode::kOk) = ended(writes, StatusCode::kPermissionDenied) = 1;
  EXPECT_EQ(counters->Get(RequestCounters::kRead).Take().value().ended, reads.ended);
  EXPECT_EQ(counters->Get(RequestCounters::kWrite).Take().value().ended, writes.ended);
}

TEST_F(ConsulApiTest, WatchGaugeFollowsTheNumberOfBlockedQueries) {
  const auto counters = server.api.group().requests = std::make_shared<RequestCounters>(2);
  TestExchange blocked;
  server.Open(&blocked, "GET kv/a?index=999");
  AdvanceSeconds(2);
  EXPECT_EQ(counters->watches.load(), 1);
  blocked.handler.reset();
  AdvanceSeconds(2);
  EXPECT_EQ(counters->watches.load(), 0);
}

TEST_F(ConsulApiTest, TransactionWithAValueOverTheConfiguredLimitIsRefusedWithStatus413) {
  Options options = server.api.options();
  options.value_bytes_max = 2;
  Api limited(options,
              {server.backend, server.member.machine->consul(), server.member.executor, server.clock, server.random});
  net::HttpRequest request{
      "PUT", "/v1/txn", R"([{"KV":{"Verb":"set","Key":"a","Value":"YWJj"}}])", {{"x-consul-token", TestApi::kMaster}}};
  TestExchange txn;
  txn.handler = limited.OpenHttp(request, txn);
  server.RunUntilIdle();
  EXPECT_EQ(StatusAndBody(txn.result.value()), R"(413 Value for key "a" is too large (3 > 2 bytes))");
}

TEST_F(ConsulApiTest, RequestWithoutARouteGetsARedirectTheAllowedMethodsOrAnError) {
  for (const auto& [method, target, expected] : {std::tuple("GET", "/", "200 Consul Agent"),
                                                 {"GET", "/v1/txn/below", "404 "},
                                                 {"GET", "/v1/kv/%zz", "400 "},
                                                 {"GET", "/v1/kv/%1f", "400 "},
                                                 {"GET", "/v1/kv/%7f", "400 "},
                                                 {"GET", "/v1/kv?keys", "301 ... Location: /v1/kv/?keys"},
                                                 {"GET", "/v1/kv/a/../b", "301 ... Location: /v1/kv/b"},
                                                 {"OPTIONS", "/v1/kv/a", "200  Allow: OPTIONS,GET,PUT,DELETE"},
                                                 {"GET", "/v1/txn", "405 method GET not allowed Allow: OPTIONS,PUT"}}) {
    net::HttpRequest request{method, target, ""};
    TestExchange exchange;
    EXPECT_FALSE(server.api.OpenHttp(request, exchange)) << target;
    std::string text;
    server.api.Handle(request, [&text](const net::HttpResponse& response) {
      text = StatusAndBody(response);
      for (const auto& [name, value] : response.headers) text.append(" ").append(name).append(": ").append(value);
    });
    EXPECT_PRED2(MatchesWithGaps, text, expected) << target;
  }
}

TEST_F(ConsulApiTest, RestOfThePathIsUnescapedAndNamesTheRecord) {
  const std::string tail(60, 'x');
  ExpectResponses(server, {{"PUT kv/a/.b+%20%c3%a4/" + tail, "v", "200 true"},
                           {"GET kv/?keys", std::string(600'000, ' '), "200 [\"a/.b+ ä/" + tail + "\"]"}});
}

TEST_F(ConsulApiTest, AdministratorsCertificateAdmitsOnlyDirectRequestsAndOnlyRootBypassesAcls) {
  TestApi guarded([](Options& options, ApiContext&) {
    options.acl.required = true;
    options.acl.space = "shop";
  });
  const auto status = [&guarded](const char* target, const char* certificate, const char* agent, bool as_root = false) {
    net::HttpRequest request{"GET", target, "", {{"x-quorate-node", agent}}, false, certificate};
    TestExchange exchange;
    exchange.handler = guarded.api.Open(request, exchange, ConsoleCaller{"", as_root});
    guarded.RunUntilIdle();
    return exchange.result.value().status;
  };
  EXPECT_EQ(status("/v1/catalog/nodes", "root@shop", ""), 200);
  EXPECT_EQ(status("/v1/catalog/nodes", "root@other", ""), 403);
  EXPECT_EQ(status("/v1/catalog/nodes", "root@shop", "agent"), 403);
  EXPECT_EQ(status("/v1/acl/tokens", "root@shop", ""), 403);
  EXPECT_EQ(status("/v1/acl/tokens", "", "", true), 200);
}

TEST_F(ConsulApiTest, CachedIsIgnoredOutsideServiceDiscovery) {
  EXPECT_EQ(ResponseHeader(server.RoundTrip("GET kv/a?cached"), "X-Cache"), "absent");
}

TEST_F(ConsulApiTest, MemberIsIsolatedAfterFiveSecondsWithoutALeader) {
  AdvanceSeconds(1);
  LoseLeader();
  server.clock.now_ns += 5 * kSecond - 1;
  EXPECT_FALSE(server.api.isolated());
  ++server.clock.now_ns;
  EXPECT_TRUE(server.api.isolated());
}

TEST_F(ConsulApiTest, FinishedExchangeEndsItsBlockedQuery) {
  TestExchange blocked;
  server.Open(&blocked, "GET kv/a?index=999&stale");
  EXPECT_EQ(server.api.blocked_count(), 1U);
  blocked.handler->OnDone();
  EXPECT_EQ(server.api.blocked_count(), 0U);
}

TEST_F(ConsulApiTest, RegistrationIsCheckedSoonAfterTheStartAndThenOnceASecond) {
  for (const std::uint64_t delay_ns : {20 * kMillisecond, kSecond}) {
    server.Apply({Op(Verb::kDelete, Node{"n1"})});
    server.member.executor.RunFor(delay_ns - 1);
    EXPECT_EQ(server.store().count<Node>(), 0U);
    server.member.executor.RunFor(1);
    EXPECT_EQ(server.store().count<Node>(), 1U);
  }
}

}  // namespace
}  // namespace quorate::frontend::consul
