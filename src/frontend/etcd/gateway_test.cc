#include "frontend/etcd/gateway.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <initializer_list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/time_units.h"
#include "coord/errors.h"
#include "frontend/etcd/testing/fake_exchange.h"
#include "frontend/etcd/testing/frontend_fixture.h"

namespace quorate::frontend::etcd {
namespace {

constexpr const char* kHeader = R"("header":{"cluster_id":"193","member_id":"10","revision":")";

// Not `+`: g++ 12 warns of overlapping memory there, wrongly.
std::string Joined(std::initializer_list<std::string_view> parts) {
  std::string text;
  for (const std::string_view part : parts) text.append(part);
  return text;
}

std::string Header(Revision revision) {
  return Joined({kHeader, std::to_string(revision), R"(","raft_term":"7"})"});
}

// A request that the test ends itself.
struct OpenRequest {
  FakeExchange exchange;
  std::unique_ptr<net::HttpHandler> handler;
  const std::string& body() const { return exchange.response.value().body; }
  std::ptrdiff_t lines() const { return exchange.response ? std::count(body().begin(), body().end(), '\n') : 0; }
  void End() { std::exchange(handler, nullptr)->OnDone(); }
};

class GatewayTest : public FrontendTest {
 protected:
  explicit GatewayTest(Options options = {}) : FrontendTest(std::move(options)) {}

  void Begin(OpenRequest* open, const std::string& target, std::string body, net::HttpHeaders headers = {},
             const std::string& method = "POST") {
    net::HttpRequest request{method, target, std::move(body), std::move(headers)};
    open->handler = frontend_.OpenHttp(request, open->exchange);
    executor_.RunReady();
  }
  // As a websocket does it.
  void BeginBody(OpenRequest* open, const std::string& target) {
    net::HttpRequest request{"POST", target, "", {}, true};
    open->handler = frontend_.OpenHttp(request, open->exchange);
  }
  net::HttpResponse Ask(const std::string& target, std::string body, net::HttpHeaders headers = {},
                        const std::string& method = "POST") {
    OpenRequest open;
    Begin(&open, target, std::move(body), std::move(headers), method);
    if (!open.exchange.ended) executor_.Advance(kSecond);  // A defragmentation polls for its end.
    EXPECT_TRUE(open.exchange.ended);
    if (open.handler != nullptr) open.End();
    return open.exchange.response.value_or(net::HttpResponse());
  }
  void ExpectError(const net::HttpResponse& response, int status, const std::string& message, int code) {
    EXPECT_EQ(response.status, status);
    EXPECT_EQ(response.content_type, "application/json");
    EXPECT_EQ(response.body, Joined({"{\"error\":\"", message, "\",\"message\":\"", message,
                                     "\",\"code\":", std::to_string(code), "}"}));
  }
};

TEST_F(GatewayTest, PutAndRangeInBothSpellings) {
  const net::HttpResponse put = Ask("/v3/kv/put", R"({"key":"Zm9v","value":"YmFy"})");
  EXPECT_EQ(put.status, 200);
  EXPECT_EQ(put.content_type, "application/json");
  EXPECT_EQ(put.body, Joined({"{", Header(2), "}"}));
  const std::string kvs =
      R"(,"kvs":[{"key":"Zm9v","create_revision":"2","mod_revision":"2","version":"1","value":"YmFy"}],"count":"1"})";
  for (const char* body : {R"({"key":"Zg==","range_end":"Zw=="})", R"({"key":"Zg==","rangeEnd":"Zw=="})"}) {
    EXPECT_EQ(Ask("/v3/kv/range", body).body, Joined({"{", Header(2), kvs}));
    EXPECT_EQ(Ask("/v3beta/kv/range?pretty", body).body, Joined({"{", Header(2), kvs}));
  }
}

TEST_F(GatewayTest, ErrorsCarryEtcdsTextCodeAndHttpStatus) {
  ExpectError(Ask("/v3/kv/range", "{}"), 400, "etcdserver: key is not provided", 3);
  ExpectError(Ask("/v3/kv/range", ""), 400, "etcdserver: key is not provided", 3);
  ExpectError(Ask("/v3/kv/range", R"({"key":"YQ==","revision":100})"), 400,
              "etcdserver: mvcc: required revision is a future revision", 11);
  ExpectError(Ask("/v3/lease/revoke", R"({"ID":"123"})"), 404, "etcdserver: requested lease not found", 5);
  ExpectError(Ask("/v3/kv/range", "{"), 400, "unexpected EOF", 3);
  ExpectError(Ask("/v3/watch", "xx"), 500, "invalid character 'x' looking for beginning of value", 2);
  backend_.refuse_with = Status::Unavailable("etcdserver: request timed out");
  ExpectError(Ask("/v3/kv/put", R"({"key":"YQ=="})"), 503, "etcdserver: request timed out", 14);
  backend_.refuse_with = Status::ResourceExhausted("etcdserver: mvcc: database space exceeded");
  ExpectError(Ask("/v3/kv/put", R"({"key":"YQ=="})"), 429, "etcdserver: mvcc: database space exceeded", 8);
}

TEST_F(GatewayTest, AnErrorThatLeavesItOpenSaysWhetherTheRequestMayHaveHappened) {
  backend_.refuse_with = coord::errors::TimedOut();
  EXPECT_EQ(Ask("/v3/kv/put", R"({"key":"Zm9v"})").body,
            R"({"error":"etcdserver: request timed out","message":"etcdserver: request timed out","code":14,)"
            R"("may_have_happened":true})");
  backend_.refuse_with = coord::errors::NoLeader();
  EXPECT_NE(Ask("/v3/kv/put", R"({"key":"Zm9v"})").body.find(R"("may_have_happened":false)"), std::string::npos);
  EXPECT_EQ(frontend_.MayHaveRun(coord::errors::NoLeader()), false);
  EXPECT_EQ(frontend_.MayHaveRun(coord::errors::LeaderLost()), true);
  EXPECT_EQ(frontend_.MayHaveRun(coord::errors::NoSpace()), std::nullopt) << "the code says it";
}

TEST_F(GatewayTest, TimedOutLeadershipTransferMayHaveHappened) {
  backend_.refuse_with = coord::errors::TransferTimedOut();
  const std::string body = Ask("/v3/maintenance/transfer-leadership", R"({"targetID":"11"})").body;
  EXPECT_NE(body.find(R"("may_have_happened":true)"), std::string::npos) << body;
}

TEST_F(GatewayTest, UnknownPathsAndOtherMethodsAreRefused) {
  for (const char* path : {"/v3/", "/v3/nothing", "/v3/kv/range/", "/v3/kv/range:x", "/v3beta/"}) {
    const net::HttpResponse response = Ask(path, "{}");
    EXPECT_EQ(response.status, 404) << path;
    EXPECT_EQ(response.body, "Not Found\n");
  }
  for (const char* method : {"GET", "PUT", "DELETE"}) {
    EXPECT_EQ(Ask("/v3/kv/range", "", {}, method).status, 405);
  }
  OpenRequest other;
  Begin(&other, "/v3alpha/kv/range", "{}");
  EXPECT_EQ(other.handler, nullptr);
  EXPECT_FALSE(other.exchange.ended) << "somebody else answers that";
}

TEST_F(GatewayTest, EveryPathIsOfAMethodThatExists) {
  for (const char* path :
       {"kv/deleterange", "kv/txn", "kv/compaction", "lease/grant", "lease/timetolive", "lease/leases",
        "kv/lease/leases", "kv/lease/timetolive", "kv/lease/revoke", "cluster/member/list", "maintenance/alarm",
        "maintenance/status", "maintenance/hash", "maintenance/hashkv", "maintenance/defragment", "auth/status",
        "auth/user/list", "auth/role/list"}) {
    EXPECT_NE(Ask(std::string("/v3/").append(path), "{}").body, "Not Found\n") << path;
  }
}

TEST_F(GatewayTest, WatchesAreLinesOfResults) {
  Put("foo", "1");
  OpenRequest watch;
  Begin(&watch, "/v3/watch", R"({"create_request":{"key":"Zm9v","start_revision":1}} {"progress_request":{}})");
  ASSERT_EQ(watch.lines(), 2);
  EXPECT_EQ(watch.body(), Joined({"{\"result\":{", Header(2), ",\"created\":true}}\n{\"result\":{", Header(2),
                                  R"(,"events":[{"kv":{"key":"Zm9v","create_revision":"2","mod_revision":"2",)",
                                  "\"version\":\"1\",\"value\":\"MQ==\"}}]}}\n"}));
  EXPECT_FALSE(watch.exchange.ended);
  Delete("foo");
  EXPECT_EQ(watch.lines(), 3);
  EXPECT_EQ(backend_.machine().watches().size(), 1u);
  watch.End();
  executor_.RunReady();
  EXPECT_EQ(backend_.machine().watches().size(), 0u) << "a client that goes away takes its watches along";
}

TEST_F(GatewayTest, ABodyThatGoesOnIsReadLineByLine) {
  OpenRequest watch;
  BeginBody(&watch, "/v3/watch");
  EXPECT_FALSE(watch.exchange.response.has_value()) << "nothing was asked yet";
  watch.handler->OnBody("\n");
  watch.handler->OnBody(R"({"create_request":{"key":"Zm9v"}} {"progress_request":{}})"
                        "\n");
  executor_.RunReady();
  EXPECT_EQ(watch.lines(), 2);
  watch.handler->OnBody(R"({"create_request":{"key":"YQ=="}})"
                        "\n");
  executor_.RunReady();
  EXPECT_EQ(watch.lines(), 3);
  EXPECT_EQ(backend_.machine().watches().size(), 2u);
  watch.handler->OnBody("xx\n");  // the end of the requests, not of the watches
  watch.handler->OnBody(R"({"create_request":{"key":"YQ=="}})"
                        "\n");
  executor_.RunReady();
  EXPECT_EQ(watch.lines(), 3);
  EXPECT_FALSE(watch.exchange.ended);
  watch.End();
  executor_.RunReady();
  EXPECT_EQ(backend_.machine().watches().size(), 0u);

  OpenRequest put;
  BeginBody(&put, "/v3/kv/put");
  for (int i = 0; i < 2; ++i) put.handler->OnBody("{\"key\":\"Zm9v\"}\n");
  executor_.RunReady();
  EXPECT_TRUE(put.exchange.ended);
  EXPECT_EQ(put.body(), Joined({"{", Header(2), "}"})) << "put once";
  put.End();
}

TEST_F(GatewayTest, AWebSocketIsAcceptedWhereTheGatewayIs) {
  const auto accept = [this](const std::string& target, net::HttpHeaders headers = {}) {
    return frontend_.AcceptWebSocket({"GET", target, "", std::move(headers)});
  };
  EXPECT_EQ(accept("/v3/watch?a=b"), net::HttpHeaders());
  EXPECT_EQ(accept("/v3/watch", {{"sec-websocket-protocol", "Bearer, token"}}),
            (net::HttpHeaders{{"Sec-WebSocket-Protocol", "Bearer"}}));
  for (const char* target : {"/health", "/v3//watch", "/v3"}) EXPECT_EQ(accept(target), std::nullopt) << target;
}

TEST_F(GatewayTest, AStreamOfRequestsIsReadAsItsAnswersAreTaken) {
  std::string body;
  for (int i = 0; i < 5'000; ++i) body += R"({"create_request":{"key":"Zm9v"}})";
  OpenRequest watch;
  watch.exchange.count_queued = true;
  Begin(&watch, "/v3/watch", body);
  EXPECT_LT(watch.lines(), 4'000);
  const std::ptrdiff_t before = watch.lines();
  EXPECT_LT(watch.exchange.queued, net::kCallQueueCapBytes + 1'000);
  watch.exchange.queued = 0;
  watch.handler->OnWritable();
  EXPECT_GT(watch.lines(), before);
  watch.exchange.count_queued = false;
  watch.exchange.queued = 0;
  watch.handler->OnWritable();
  EXPECT_EQ(watch.lines(), 5'000);
  watch.End();
}

TEST_F(GatewayTest, KeepAlivesAreAnsweredOneByOneAndEndWithTheBody) {
  const net::HttpResponse response = Ask("/v3/lease/keepalive", R"({"ID":1}{"ID":"2"}{"ID":"x"})");
  EXPECT_EQ(response.status, 200);
  EXPECT_EQ(response.body,
            Joined({"{\"result\":{", Header(1), ",\"ID\":\"1\"}}\n{\"result\":{", Header(1), ",\"ID\":\"2\"}}\n"}));
  EXPECT_EQ(Ask("/v3/lease/keepalive", "").body, "");
}

TEST_F(GatewayTest, ASnapshotIsLinesOfBlobs) {
  backend_.snapshot_file = std::string(100'000, 's');
  const net::HttpResponse response = Ask("/v3/maintenance/snapshot", "{}");
  EXPECT_EQ(std::count(response.body.begin(), response.body.end(), '\n'), 4);
  EXPECT_TRUE(response.body.starts_with("{\"result\":{\"remaining_bytes\":\"67232\",\"blob\":\"c3Nz"))
      << response.body.substr(0, 80);
}

TEST_F(GatewayTest, TheTokenIsTheAuthorizationHeader) {
  struct Recorder : net::CallHandler {
    void OnMessage(std::string_view) override {}
    void OnHalfClose() override {}
    void OnDone() override {}
  };
  std::optional<std::string> token, leader, other;
  Gateway gateway(executor_, [&](std::string_view path, net::ServerCall& call) {
    EXPECT_EQ(path, "/etcdserverpb.KV/Range");
    token = call.metadata("token");
    leader = call.metadata("hasleader");
    other = call.metadata("other");
    return std::make_unique<Recorder>();
  });
  const auto open = [&](net::HttpHeaders headers) {
    net::HttpRequest request{"POST", "/v3/kv/range", "{}", std::move(headers)};
    FakeExchange exchange;
    gateway.OpenHttp(request, exchange)->OnDone();
  };
  open({});
  EXPECT_EQ(token, std::nullopt);
  open({{"authorization", "abc.5"}, {"grpc-metadata-hasleader", "true"}});
  EXPECT_EQ(token, "abc.5");
  EXPECT_EQ(leader, "true");
  EXPECT_EQ(other, std::nullopt);
  open({{"authorization", "Bearer abc.6"}});
  EXPECT_EQ(token, "abc.6");
  open({{"authorization", "abc"}, {"grpc-metadata-token", "def"}});
  EXPECT_EQ(token, "def");
}

TEST_F(GatewayTest, ADeadlineEndsTheCall) {
  backend_.HoldAnswers();
  OpenRequest put;
  Begin(&put, "/v3/kv/put", R"({"key":"Zm9v"})", {{"grpc-timeout", "100m"}});
  EXPECT_FALSE(put.exchange.ended);
  executor_.Advance(100'000'000);
  ExpectError(put.exchange.response.value(), 504, "context deadline exceeded", 4);
  backend_.ReleaseAnswers();
  executor_.RunReady();
  put.End();
  OpenRequest watch;
  Begin(&watch, "/v3/watch", R"({"create_request":{"key":"Zm9v"}})", {{"grpc-timeout", "1S"}});
  executor_.Advance(1'000'000'000);
  EXPECT_TRUE(
      watch.body().ends_with("\n{\"error\":{\"grpc_code\":4,\"http_code\":504,"
                             "\"message\":\"context deadline exceeded\",\"http_status\":\"Gateway Timeout\"}}"))
      << watch.body();
  EXPECT_EQ(backend_.machine().watches().size(), 0u);
  watch.End();
  ExpectError(Ask("/v3/kv/put", R"({"key":"Zm9v"})", {{"grpc-timeout", "x"}}), 400, "invalid grpc-timeout: x", 3);
}

TEST_F(GatewayTest, WhatNeedsALeaderIsRefusedWithoutOne) {
  backend_.view()->leader = ReplicaId();
  const net::HttpResponse response =
      Ask("/v3/watch", R"({"create_request":{"key":"Zm9v"}})", {{"grpc-metadata-hasleader", "true"}});
  EXPECT_EQ(response.status, 503);
  EXPECT_EQ(response.body, R"({"error":"etcdserver: no leader","message":"etcdserver: no leader","code":14,)"
                           R"("may_have_happened":false})");
}

TEST_F(GatewayTest, AnswersAreForPagesOfAnyOrigin) {
  const auto allows = [](const net::HttpResponse& response) {
    const std::string* origin = nullptr;
    for (const auto& [name, value] : response.headers) {
      if (name == "Access-Control-Allow-Origin") origin = &value;
    }
    return origin != nullptr && *origin == "*";
  };
  EXPECT_TRUE(allows(Ask("/v3/kv/range", "{}")));
  EXPECT_TRUE(allows(Ask("/v3/kv/put", R"({"key":"Zm9v"})")));
  std::optional<net::HttpResponse> answer;
  frontend_.Handle({"OPTIONS", "/v3/kv/range", "", {}},
                   [&](net::HttpResponse response) { answer = std::move(response); });
  ASSERT_TRUE(answer.has_value());
  EXPECT_EQ(answer->status, 200);
  EXPECT_TRUE(allows(*answer));
}

}  // namespace
}  // namespace quorate::frontend::etcd
