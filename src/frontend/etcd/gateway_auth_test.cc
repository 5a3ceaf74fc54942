// Every path of the JSON gateway, called by everybody who should not: with no token, with wrong ones, with one that has
// ended, and by a user without any permission. The paths come from the gateway's own table; auth_matrix_test.cc does
// the same for gRPC.
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "frontend/etcd/auth/auth_gate.h"
#include "frontend/etcd/gateway.h"
#include "frontend/etcd/testing/auth_fixture.h"
#include "frontend/etcd/testing/fake_exchange.h"

namespace quorate::frontend::etcd {
namespace {

constexpr const char* kAnswered = "answered";

class GatewayAuthTest : public AuthFixture {
 protected:
  GatewayAuthTest() {
    Change(coord::AddUser{"nil", Hashed("nilpw"), false});
    Change(coord::LeaseGrantRequest{7, 9'000'000'000});
    Change(coord::PutRequest{.key = "k", .value = Bytes("secret"), .lease = 7});
  }

  // What is refused to `headers`, in the words of the refusal; else kAnswered. Nothing of the key's value is said.
  std::string Said(const std::string& path, const net::HttpHeaders& headers) {
    static const std::map<std::string, std::string> bodies = {
        {"kv/range", R"({"key":"aw=="})"},
        {"kv/put", R"({"key":"aw=="})"},
        {"kv/increment", R"({"key":"aw==","by":1})"},
        {"kv/deleterange", R"({"key":"aw==","prev_kv":true})"},
        {"kv/txn", R"({"failure":[{"request_range":{"key":"aw=="}}]})"},
        {"watch", R"({"create_request":{"key":"aw==","start_revision":2}})"},
        {"lease/revoke", R"({"ID":7})"},
        {"kv/lease/revoke", R"({"ID":7})"},
        {"lease/keepalive", R"({"ID":7})"},
        {"lock/lock", R"({"name":"aw=="})"},
        {"lock/unlock", R"({"key":"aw=="})"},
        {"locks/acquire", R"({"name":"k","ttl_ms":100})"},
        {"locks/hold", R"({"name":"k","ttl_ms":100})"},
        {"locks/renew", R"({"name":"k","ticket":1,"session":1})"},
        {"locks/release", R"({"name":"k","ticket":1,"session":1})"},
        {"locks/await-end", R"({"name":"k","ticket":1,"session":1})"},
        {"locks/follow-partitions", R"({"name":"k","ticket":1})"},
        {"locks/release-partitions", R"({"name":"k","ticket":1,"session":1})"},
        {"locks/check", R"({"name":"k"})"},
        {"locks/guard", R"({"name":"k","prefix":"aw=="})"},
        {"locks/unguard", R"({"name":"k","prefix":"aw=="})"},
        {"election/campaign", R"({"name":"aw=="})"},
        {"election/leader", R"({"name":"aw=="})"},
        {"election/observe", R"({"name":"aw=="})"},
        // Without a lease it begins with one of its own, which stays for its time when the rest is refused.
        {"election/proclaim", R"({"leader":{"name":"aw==","key":"aw==","lease":7}})"},
        {"election/resign", R"({"leader":{"name":"aw==","key":"aw=="}})"},
    };
    const auto body = bodies.find(path);
    net::HttpRequest request{"POST", "/v3/" + path, body == bodies.end() ? "{}" : body->second, headers};
    FakeExchange exchange;
    const std::unique_ptr<net::HttpHandler> handler = frontend_.OpenHttp(request, exchange);
    executor_.RunReady();
    if (handler != nullptr) handler->OnDone();
    const std::string said = exchange.response ? exchange.response->body : std::string();
    EXPECT_EQ(said.find("c2VjcmV0"), std::string::npos) << path << " tells the value: " << said;
    for (const char* words : {kNobody, kBadToken, kDenied, "election: observe closed early"}) {
      if (said.find(words) != std::string::npos) return words;
    }
    return kAnswered;
  }

  void ExpectRefused(const net::HttpHeaders& headers, const std::string& words) {
    const std::uint64_t hash = backend_.machine().StateHash();
    for (const auto& [path, method] : Gateway::Paths()) {
      // The node checks the tokens of dtx/run (tests/transactions/cross_space_test.py).
      EXPECT_EQ(Said(path, headers), RuleOf(method) == Rule::kAnyone ? kAnswered : words) << path;
    }
    EXPECT_EQ(backend_.machine().StateHash(), hash);
  }
};

TEST_F(GatewayAuthTest, WithoutATokenNothingIsAnswered) {
  EXPECT_GE(Gateway::Paths().size(), 51u);
  ExpectRefused({}, kNobody);
}

TEST_F(GatewayAuthTest, WithAWrongTokenNothingIsAnswered) {
  const std::string good = Token("root");
  for (const std::string& token : {std::string("root"), good + "0", good.substr(1), "bearer " + good}) {
    ExpectRefused({{"authorization", token}}, kBadToken);
    ExpectRefused({{"authorization", "Bearer " + token}}, kBadToken);
    ExpectRefused({{"sec-websocket-protocol", "Bearer, " + token}}, kBadToken);
    ExpectRefused({{"grpc-metadata-token", token}, {"authorization", good}}, kBadToken);
  }
}

TEST_F(GatewayAuthTest, AWebSocketBringsItsTokenAsAProtocol) {
  const std::string good = Token("root");
  for (const std::string& said : {"Bearer, " + good, "Bearer," + good}) {
    EXPECT_EQ(Said("kv/compaction", {{"sec-websocket-protocol", said}}), kAnswered) << said;
  }
  ExpectRefused({{"sec-websocket-protocol", "Bearer"}}, kNobody);
  ExpectRefused({{"sec-websocket-protocol", good}}, kNobody);
}

TEST_F(GatewayAuthTest, WithATokenThatHasEndedNothingIsAnswered) {
  const std::string token = Token("root");
  EXPECT_EQ(Said("kv/compaction", {{"authorization", token}}), kAnswered);
  executor_.Advance(301'000'000'000);
  backend_.Tick();
  executor_.RunReady();
  ExpectRefused({{"authorization", token}}, kBadToken);
}

TEST_F(GatewayAuthTest, AUserWithoutPermissionsGetsNothingOfOthers) {
  const net::HttpHeaders headers{{"authorization", Token("nil")}};
  const Revision revision = backend_.machine().revision();
  const std::size_t leases = backend_.machine().Leases().size();
  for (const auto& [path, method] : Gateway::Paths()) {
    if (method == "/etcdserverpb.Lease/LeaseGrant") continue;       // a lease is anybody's to have
    if (path.starts_with("dtx/") && path != "dtx/begin") continue;  // they want an id first: TransactionsTest
    const std::string said = Said(path, headers);
    if (path == "election/observe") {
      EXPECT_EQ(said, "election: observe closed early");  // etcd's words for whatever ends it
    } else if (RuleOf(method) == Rule::kAnyone) {
      EXPECT_EQ(said, kAnswered) << path;
    } else if (RuleOf(method) != Rule::kUser) {  // what those say depends on whom they are asked about
      EXPECT_EQ(said, kDenied) << path;
    }
  }
  EXPECT_EQ(backend_.machine().revision(), revision);
  EXPECT_EQ(backend_.machine().Leases().size(), leases);
}

}  // namespace
}  // namespace quorate::frontend::etcd
