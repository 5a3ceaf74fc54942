#include "frontend/consul/call.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/quantities.h"
#include "base/time_units.h"
#include "coord/errors.h"
#include "frontend/consul/group_client_testing.h"
#include "frontend/consul/responses_testing.h"
#include "requests/gate_testing.h"

namespace quorate::frontend::consul {
namespace {

// Runs calls of made-up routes on a second Api, which shares the state of `server` but has a scripted backend.
class ConsulCallTest : public testing::Test {
 protected:
  static Status SendOk(Call& call) { return call.Send(200, "", "ok"); }
  static Status Echo(Call& call) {
    call.AddHeader("Once", "1");
    return call.Send(200, "", call.request.body);
  }
  static Status WatchKeys(Call& call) {
    const Strings topics{TopicOf(TopicKind::kKey, "a"), TopicOf(TopicKind::kKey, "b")};
    return call.BlockIfUnchanged(topics) ? Status() : SendOk(call);
  }
  static Status WriteKey(Call& call) { return call.Write({Op(Verb::kSet, Entry{"a"})}, Call::RespondTrue); }
  // Renders the body as JSON, at the cost of ?work. An empty body fails the renderer.
  static Status RenderBody(Call& call) {
    return call.RenderJson([work = *ParseUnsigned(call.request["work"]), body = call.request.body](Output& out) {
      if (!out.ChargeWork(work)) return Status();
      out.Raw({}, body);
      return body.empty() ? BadRequest("empty") : Status();
    });
  }
  static Route Get(Status (*handler)(Call&), unsigned traits = 0) { return {"GET", "/v1/test", handler, traits}; }
  static Route Put(Status (*handler)(Call&), unsigned traits = 0) { return {"PUT", "/v1/test", handler, traits}; }

  ConsulCallTest() { Restart(); }
  void Restart() {
    current.reset();
    api.emplace(options, backend.ContextOver(server));
    server.RunUntilIdle();
  }
  void Start(const Route& new_route, const std::string& query = "", const std::string& body = "") {
    current.reset();
    route = new_route;
    exchange.result.reset();
    current = std::make_shared<Call>(*api, route, exchange);
    current->request.body = body;
    current->Start(current->request.Parse(query, {}), /*cache_hit=*/false);
  }
  // Lets the call proceed as far as it can. Returns the steps that it took, followed by its response.
  std::string Steps() {
    std::string steps;
    for (int step = 0; step < 10; ++step) {
      server.member.executor.RunDue();
      if (!backend.barriers.empty()) {
        const std::uint64_t bound_ns = backend.barriers[0].first.max_staleness_ns;
        steps.append(bound_ns == 0 ? "barrier" : "within " + FormatGoDuration(bound_ns)).append(", ");
        backend.CompleteBarrier();
      } else if (!backend.proposals.empty()) {
        steps += "write, ";
        backend.CompleteProposal(server.Apply(backend.ProposedOperations()));
      } else if (!server.background.empty()) {
        steps += "background, ";
        server.RunBackgroundTask();
      }
    }
    return steps + (exchange.result ? StatusAndBody(*exchange.result) : "waiting");
  }
  std::string Serve(const Route& new_route, const std::string& query = "", const std::string& body = "") {
    Start(new_route, query, body);
    return Steps();
  }
  std::string StepsOnceCapacityIsFree() {
    exchange.has_capacity = true;
    std::exchange(exchange.on_capacity, nullptr)();
    return Steps();
  }
  // Returns the index of the change.
  std::string ChangeKey(const std::string& key) {
    server.Apply({Op(Verb::kSet, Entry{key, NewUuid(server.random)})});
    return std::to_string(server.member.machine->revision());
  }

  TestApi server;
  ScriptedBackend backend;
  Options options = server.api.options();
  std::optional<Api> api;
  Route route = Get(SendOk);
  TestExchange exchange;
  std::shared_ptr<Call> current;
};

TEST_F(ConsulCallTest, HandlerErrorsMapToHttpStatusesAndAreCounted) {
  using enum StatusCode;
  const Route fail = Get([](Call& call) { return Status(static_cast<StatusCode>(call.request.index), ""); });
  std::string responses;
  for (const StatusCode code : {kInvalidArgument, kUnauthenticated, kPermissionDenied, kNotFound, kAborted, kOutOfRange,
                                kResourceExhausted, kUnimplemented, kInternal, kUnavailable})
    responses += Serve(fail, "stale&index=" + std::to_string(static_cast<int>(code)));
  EXPECT_EQ(responses, "400 401 403 404 409 413 429 501 500 500 ");
  EXPECT_EQ(exchange.result.value().headers, (net::HttpHeaders{{"X-Content-Type-Options", "nosniff"}}));
  EXPECT_EQ(api->counts().denied, 1U);
  EXPECT_EQ(api->counts().failed, 2U);
}

TEST_F(ConsulCallTest, InvalidRequestIsRefusedBeforeAnyBarrier) {
  EXPECT_EQ(Serve(Get(SendOk), "index=x"), "400 Invalid index");
  EXPECT_EQ(Serve({"GET", "/v1/test/", SendOk, 0, "Missing name"}), "400 Missing name");
  EXPECT_EQ(Serve(Get(SendOk), "dc=dc2"), "500 No path to datacenter");
  EXPECT_EQ(Serve(Get(SendOk), "dc=dc1"), "barrier, 200 ok");
  EXPECT_EQ(Serve({"GET", "/v1/agent/test", SendOk}, "dc=dc2"), "barrier, 200 ok");
  const std::string longest(512 << 10, ' ');
  EXPECT_EQ(Serve(Put(SendOk), "", longest), "barrier, 200 ok");
  EXPECT_EQ(Serve(Put(SendOk), "", longest + " "), "413 Request body(524289 bytes) too large, max size: 524288 bytes.");
  EXPECT_EQ(Serve(Put(SendOk, Route::kLargeBody), "", longest + " "), "barrier, 200 ok");
  EXPECT_TRUE(current->CheckBodySize(1, "limit").message().ends_with("max size: 1 bytes. See --consul limit."));
  EXPECT_EQ(Serve(Get(SendOk, Route::kNeedsAcls)), "barrier, 200 ok");
  options.acl.enabled = false;
  Restart();
  EXPECT_EQ(Serve(Get(SendOk, Route::kNeedsAcls)), "401 ACL support disabled");
}

TEST_F(ConsulCallTest, OnlyStaleReadsLocalRoutesAndBlindWritesSkipTheBarrier) {
  const auto read = [](Call& call) { return call.WaitForBarrier() ? Status() : SendOk(call); };
  EXPECT_EQ(Serve(Get(SendOk), "stale"), "200 ok");
  EXPECT_EQ(Serve(Put(SendOk), "stale"), "barrier, 200 ok");
  EXPECT_EQ(Serve(Put(SendOk, Route::kLocal)), "200 ok");
  EXPECT_EQ(Serve(Put(WriteKey, Route::kBlindWrite)), "write, 200 true");
  EXPECT_EQ(Serve(Put(SendOk, Route::kBlindWrite)), "barrier, 200 ok");
  EXPECT_EQ(Serve(Put(read, Route::kBlindWrite)), "barrier, 200 ok");
  options.acl.enabled = false;
  Restart();
  EXPECT_EQ(Serve(Put(WriteKey, Route::kBlindWrite)), "write, 200 true");
  EXPECT_EQ(Serve(Put(WriteKey)), "barrier, write, 200 true");
  EXPECT_EQ(Serve(Put(read, Route::kBlindWrite)), "barrier, 200 ok");
}

TEST_F(ConsulCallTest, StaleReadUsesTheTighterBoundOfRequestAndListener) {
  const Route reading = Put([](Call& call) { return call.WaitUntilFresh() ? Status() : SendOk(call); });
  EXPECT_EQ(Serve(reading), "barrier, 200 ok");
  EXPECT_EQ(Serve(reading, "max_stale=1ns"), "barrier, within 1ns, 200 ok");
  options.max_staleness_ns = 2 * kSecond;
  Restart();
  EXPECT_EQ(Serve(Get(SendOk), "stale"), "within 2s, 200 ok");
  EXPECT_EQ(Serve(Get(SendOk), "max_stale=1s"), "within 1s, 200 ok");
  EXPECT_EQ(Serve(Get(SendOk), "max_stale=3s"), "within 2s, 200 ok");
  EXPECT_EQ(Serve(Get(SendOk, Route::kLocal), "max_stale=1s"), "200 ok");
}

TEST_F(ConsulCallTest, UnknownTokenIsLookedUpAgainAfterABarrierIfThereIsALeader) {
  EXPECT_EQ(Serve(Get(SendOk), "token=new"), "barrier, 403 ACL not found");
  EXPECT_EQ(Serve(Get(SendOk), "token=new&stale"), "barrier, 403 ACL not found");
  EXPECT_EQ(Serve(Get(SendOk, Route::kNoToken), "token=new&stale"), "200 ok");
  Start(Get(SendOk), "token=new&stale");
  AddTokenWithRules(server, "new", "");
  EXPECT_EQ(Steps(), "barrier, 200 ok");
  backend.has_leader = false;
  EXPECT_EQ(Serve(Get(SendOk), "token=other&stale"), "403 ACL not found");
}

TEST_F(ConsulCallTest, RequiredAuthenticationAdmitsOnlyNamedTokensAndLogins) {
  options.acl.required = true;
  options.acl.default_token = TestApi::kMaster;
  Restart();
  const Route open = Get(SendOk, Route::kLocal | Route::kNoToken), login = Put(SendOk, Route::kLogin);
  const std::string denied =
      "403 Permission denied: this server requires a token or the certificate of root (--require-auth)";
  EXPECT_EQ(Serve(open), denied);
  EXPECT_EQ(Serve(open, "token=anonymous"), "barrier, " + denied);
  EXPECT_EQ(Serve(open, "token=unknown"), "barrier, 403 ACL not found");
  EXPECT_EQ(Serve(open, "token=master"), "200 ok");
  EXPECT_EQ(Serve(login), "barrier, 200 ok");
  options.acl.enabled = false;
  Restart();
  for (const Route& any : {open, login})
    EXPECT_PRED2(MatchesWithGaps, Serve(any, "token=master"), "403 Permission denied: ACLs are disabled...");
}

TEST_F(ConsulCallTest, RequestWaitsForTheMembersRegistrationUnlessItNeedsNoLeader) {
  const auto first_request = [this](bool has_leader, unsigned traits) {
    options.node += "x";
    backend.has_leader = false;
    Restart();
    backend.has_leader = has_leader;
    return Serve(Get(SendOk, traits));
  };
  EXPECT_EQ(first_request(true, Route::kNoToken), "write, barrier, 200 ok");
  EXPECT_EQ(first_request(false, 0), "write, barrier, 200 ok");
  EXPECT_EQ(first_request(true, Route::kLocal), "write, 200 ok");
  server.Apply({Op(Verb::kDelete, Node{options.node})});
  EXPECT_EQ(Serve(Get(SendOk)), "barrier, 200 ok");
  EXPECT_EQ(first_request(true, Route::kLocal | Route::kNoToken), "200 ok");
  EXPECT_EQ(first_request(false, Route::kLocal), "200 ok");
}

TEST_F(ConsulCallTest, BusyPacerDelaysOnlyRequestsOfItsOwnSizeAndNeverTheReadOfOneKey) {
  const auto pacer_of = [this](const char* method, const char* path, const char* query, std::size_t bytes) {
    std::string pacers;
    for (const bool small : {true, false}) {
      api->pacer(small).Run([this] { server.clock.now_ns += kSecond; });
      Start({method, path, SendOk, Route::kLocal}, query, std::string(bytes, ' '));
      if (!exchange.result) pacers += small ? "small" : "large";
      EXPECT_EQ(Steps(), "200 ok");
    }
    return pacers;
  };
  EXPECT_EQ(pacer_of("GET", "/v1/kv/", "", 0), "");
  EXPECT_EQ(pacer_of("GET", "/v1/kv/", "keys", 0), "large");
  EXPECT_EQ(pacer_of("GET", "/v1/kv/", "recurse", 0), "large");
  EXPECT_EQ(pacer_of("GET", "/v1/catalog/nodes", "", 0), "large");
  EXPECT_EQ(pacer_of("PUT", "/v1/txn", "", 0), "large");
  EXPECT_EQ(pacer_of("PUT", "/v1/session/create", "", 16'384), "small");
  EXPECT_EQ(pacer_of("PUT", "/v1/kv/", "", 16'385), "large");
}

TEST_F(ConsulCallTest, BlockedQueryReturnsTheHighestIndexOnceAnyOfItsTopicsChanges) {
  for (const auto& [mode, steps] :
       {std::pair("index=", "200 ok"), {"stale&index=", "200 ok"}, {"max_stale=1s&index=", "within 1s, 200 ok"}}) {
    EXPECT_TRUE(Serve(Get(WatchKeys), mode + ChangeKey("b")).ends_with("waiting"));
    EXPECT_EQ(current->shared_rights(), nullptr);
    ChangeKey("ab");
    EXPECT_EQ(Steps(), "waiting");
    const std::string index = ChangeKey("a");
    EXPECT_EQ(Steps(), steps);
    EXPECT_EQ(exchange.result.value().headers.at(0), (net::HttpHeaders::value_type{"X-Consul-Index", index}));
  }
}

TEST_F(ConsulCallTest, WaitExpiresWithinASixteenthMoreThanRequestedAndPassesANewBarrier) {
  for (int draw = 0; draw < 4; ++draw) {
    EXPECT_EQ(Serve(Get(WatchKeys), "index=999&wait=160ms"), "barrier, waiting");
    server.member.executor.RunFor(160 * kMillisecond);
    ChangeKey("a");  // Running the handler again must not extend the wait.
    EXPECT_EQ(Steps(), "waiting");
    server.member.executor.RunFor(10 * kMillisecond);
    EXPECT_EQ(Steps(), "barrier, 200 ok");
  }
}

TEST_F(ConsulCallTest, DrainingListenerEndsTheWaitOnceAndAllowsNoNewWait) {
  EXPECT_EQ(Serve(Get(WatchKeys), "index=999&wait=1ms"), "barrier, waiting");
  exchange.on_drain();
  EXPECT_EQ(Steps(), "barrier, 200 ok");
  server.member.executor.RunFor(2 * kMillisecond);
  EXPECT_TRUE(backend.barriers.empty());
  exchange.draining = true;
  EXPECT_EQ(Serve(Get(WatchKeys), "index=999"), "barrier, 200 ok");
}

TEST_F(ConsulCallTest, EndedCallLeavesNoTimerOrWaiterAndIgnoresLateResults) {
  const std::size_t timers = server.member.executor.waiting();
  Serve(Get(WatchKeys), "index=999");
  ChangeKey("a");
  EXPECT_EQ(Steps(), "waiting");
  current.reset();
  EXPECT_EQ(server.member.executor.waiting(), timers);
  EXPECT_EQ(api->blocked_count(), 0U);
  Start(Get(SendOk));
  Start(Put(WriteKey, Route::kLocal));
  static constexpr auto kRender = [](Output& out) {
    EXPECT_FALSE(out.ChargeWork(1 << 30)) << "the renderer was not cancelled";
    return Status();
  };
  Start(Get([](Call& call) { return call.RenderJson(kRender); }), "stale");
  current.reset();
  EXPECT_EQ(Steps(), "barrier, write, background, waiting");
}

TEST_F(ConsulCallTest, DurationIsCountedUnlessTheQueryBlocked) {
  requests::TestGate accounting(server.clock);
  requests::Client client(&accounting.gate, "192.0.2.1:4711");
  const auto counters = api->group().requests = std::make_shared<RequestCounters>(2);
  for (const auto& [query, expected_ns] : {std::pair("index=999&wait=1ms", 0U), {"", 700U}}) {
    exchange.description.emplace().Begin(client);
    Start({"", "/v1/test", WatchKeys}, query);
    server.clock.now_ns += 700;
    Steps();
    server.member.executor.RunFor(2 * kMillisecond);
    Steps();
    EXPECT_EQ(counters->Get(RequestCounters::kRead).Take().value().durations.sum_ns, expected_ns);
    current.reset();
    exchange.description.reset();
  }
}

TEST_F(ConsulCallTest, ValidFencesReachTheProposalAndOthersAreRefused) {
  for (const char* query : {"fence", "fence=0", "fence=1&fence=x", "fence=9223372036854775808"})
    EXPECT_EQ(Serve(Put(WriteKey, Route::kLocal), query), "400 quorate: ?fence= takes the token of a lock");
  Start(Put(WriteKey, Route::kLocal), "fence=1&fence=9223372036854775807");
  EXPECT_EQ(backend.proposals.at(0).first.envelope.fences, (std::vector<coord::Fence>{{0, "", 1}, {0, "", INT64_MAX}}));
  backend.CompleteProposal({}, coord::errors::Make(Reason::kFenced, StatusCode::kFailedPrecondition, "fenced"));
  EXPECT_EQ(Steps(), "409 fenced");
}

TEST_F(ConsulCallTest, FailedWriteIsReportedInConsulsWords) {
  for (const auto& [error, expected] : {std::pair(coord::errors::NoLeader(), "500 No cluster leader"),
                                        {coord::errors::TimedOut(), "500 leadership lost while committing log"},
                                        {coord::errors::NoSpace(), "500 quorate: database space exceeded..."},
                                        {coord::errors::NotCapable(), "500 quorate: not all members know..."},
                                        {Status::NotFound("other"), "500 other"}}) {
    Start(Put(WriteKey, Route::kLocal));
    backend.FailProposal(error);
    EXPECT_PRED2(MatchesWithGaps, Steps(), expected);
  }
  Start(Put(WriteKey, Route::kLocal));
  backend.CompleteProposal({{}, {{0, "first"}, {1, "second"}}});
  EXPECT_EQ(Steps(), "500 first");
}

TEST_F(ConsulCallTest, OnlyASingleRenewalIsProposedAgainAndOnlyIfTheLeaderWasLost) {
  const auto attempts = [this](const Operations& operations, const Status& error) {
    Serve(Put([](Call&) { return Status(); }));
    EXPECT_TRUE(current->Write(operations, Call::RespondTrue).ok());
    int count = 0;
    for (; count < 9 && !backend.proposals.empty(); ++count) {
      EXPECT_EQ(backend.ProposedOperations().size(), operations.size());
      backend.FailProposal(error);
    }
    EXPECT_EQ(Steps(), "500 leadership lost while committing log");
    return count;
  };
  const Operation renew = Op(Verb::kRenew, Session{"s"}), set = Op(Verb::kSet, Entry{"a"});
  EXPECT_EQ(attempts({renew}, coord::errors::LeaderLost()), 3);
  EXPECT_EQ(attempts({renew}, coord::errors::TimedOut()), 1);
  EXPECT_EQ(attempts({renew, set}, coord::errors::LeaderLost()), 1);
  EXPECT_EQ(attempts({set}, coord::errors::LeaderLost()), 1);
}

TEST_F(ConsulCallTest, OversizedCommandIsNotProposed) {
  Serve(Put([](Call&) { return Status(); }));
  const Operation huge{Verb::kSet, {RecordKind::kEntry, std::string(kBodyBytesMax + (64 << 10), '\0')}};
  EXPECT_EQ(current->Write({huge}, Call::RespondTrue).code(), StatusCode::kOutOfRange);
}

TEST_F(ConsulCallTest, JsonIsIndentedOnlyWithPretty) {
  const Route text = Get([](Call& call) { return call.SendJson("[1]", 429); }, Route::kLocal);
  EXPECT_EQ(Serve(text), "429 [1]");
  EXPECT_EQ(Serve(text, "pretty"), "429 [\n    1\n]\n");
  EXPECT_EQ(exchange.result.value().content_type, "application/json");
  EXPECT_EQ(Serve(Get([](Call& call) { return Call::RespondWithId("x")(call, {}); })), R"(barrier, 200 {"ID":"x"})");
  EXPECT_EQ(Serve(Get(RenderBody), "stale&work=0&pretty", "[1]"), "200 [\n    1\n]\n");
}

TEST_F(ConsulCallTest, IncompleteOutputIsNotSent) {
  const Route overflow = Get([](Call& call) { return call.SendJson(Output(std::size_t{1}).Text({}, "long")); });
  EXPECT_PRED2(MatchesWithGaps, Serve(overflow), "barrier, 500 quorate: the answer has more than 256 MiB...");
}

TEST_F(ConsulCallTest, RendererMovesToTheBackgroundBeyondItsBudgetAndMayFailInEitherPlace) {
  const Route render = Get(RenderBody, Route::kLocal);
  EXPECT_EQ(Serve(render, "work=2097151", "1"), "200 1");
  EXPECT_EQ(Serve(render, "work=2097152", "1"), "background, 200 1");
  EXPECT_EQ(Serve(render, "work=0"), "400 empty");
  EXPECT_EQ(Serve(render, "work=9999999&pretty"), "background, 400 empty");
}

TEST_F(ConsulCallTest, BackgroundRenderingWaitsForCapacityButItsResultDoesNot) {
  exchange.has_capacity = false;
  EXPECT_EQ(Serve(Get(RenderBody), "stale&work=9999999", "1"), "waiting");
  current->request.body = "2";  // Shows that the handler runs again.
  EXPECT_EQ(StepsOnceCapacityIsFree(), "background, 200 2");
  Start(Get(RenderBody), "stale&work=9999999", std::string(5'000, '1'));
  exchange.has_capacity = false;
  EXPECT_TRUE(Steps().starts_with("background, 200 1"));
}

TEST_F(ConsulCallTest, ReadResponseThatDoesNotFitIsRebuiltLater) {
  for (const auto& [small_fits, bytes_max] : {std::pair(false, 4'096), {true, 65'536}}) {
    exchange.has_capacity = false;
    exchange.small_responses_always_fit = small_fits;
    EXPECT_TRUE(Serve(Get(Echo), "stale", std::string(bytes_max, 'x')).starts_with("200 x"));
    EXPECT_EQ(Serve(Get(Echo), "stale", std::string(bytes_max + 1, 'x')), "waiting");
    EXPECT_TRUE(StepsOnceCapacityIsFree().starts_with("200 x"));
    EXPECT_EQ(exchange.result.value().headers.size(), 1U);
  }
}

TEST_F(ConsulCallTest, WriteReservesCapacityForALargeResponseAndIsNeverRepeated) {
  const Route write = Put([](Call& call) {
    if (!call.ReserveResponse(call.request.body.size())) return Status();
    return call.Write({Op(Verb::kSet, Entry{"a"})}, [](Call& written, const Outcome&) { return Echo(written); });
  });
  exchange.has_capacity = false;
  EXPECT_TRUE(Serve(write, "", std::string(65'536, 'x')).starts_with("barrier, write, 200 x"));
  EXPECT_EQ(Serve(write, "", std::string(65'537, 'x')), "barrier, waiting");
  EXPECT_TRUE(StepsOnceCapacityIsFree().starts_with("write, 200 x"));
  EXPECT_EQ(exchange.reserved, 65'537U);
}

}  // namespace
}  // namespace quorate::frontend::consul
