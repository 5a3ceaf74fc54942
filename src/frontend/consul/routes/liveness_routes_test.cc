#include <gtest/gtest.h>

#include <string>

#include "frontend/consul/agent_identity.h"
#include "frontend/consul/api_testing.h"
#include "frontend/consul/routes/heartbeat.h"

namespace quorate::frontend::consul {
namespace {

constexpr char kHolderId[] = "11111111-1111-1111-1111-111111111111",
               kRivalId[] = "22222222-2222-2222-2222-222222222222";

struct JoiningAgent {
  std::string secret = "rival", id = kRivalId, address = "10.0.0.1", former_address = {}, token = {}, name = "host";
  bool forwarded = false;

  int Put(TestApi& server, const std::string& path, const std::string& body) const {
    const std::string target = "/v1/" + path;
    net::HttpRequest request{"PUT", target, body, {{kNodeHeader, name}, {kNodeSecretHeader, secret}}};
    request.headers.emplace_back(forwarded ? "x-consul-token" : "authorization", forwarded ? token : "Bearer " + token);
    TestExchange exchange;
    exchange.handler = server.api.OpenHttp(request, exchange);
    server.RunUntilIdle();
    return exchange.result.value().status;
  }
  int Join(TestApi& server) const {
    Output out;
    out.Object().Text("Node", name).Text("ID", id).Text("Address", address).Text("FormerAddress", former_address);
    return Put(server, "internal/agent/join", out.Text("TTL", "10s").Take());
  }
  int Beat(TestApi& server) const { return Put(server, "internal/agent/heartbeat", address); }
};

void AsConsulServer(Options& options, ApiContext&) {
  options.lan_port = 8301;
}

TEST(ConsulLivenessApiTest, ClaimOfANameDependsOnItsHolder) {
  const Node node{"host", kHolderId, "10.0.0.1"};
  const Check live = MakeMonitoredCheck(node, "holder", 10 * kSecond);
  const Check patient = MakeMonitoredCheck(node, "holder", 600 * kSecond);
  Check failed = live;
  failed.status = kCritical;
  Check older = live;
  older.definition = {.ttl_ns = 10 * kSecond};
  const Check imported{"host", kSerfHealth, "", kPassing}, external{"host", "other"};
  const std::string master = TestApi::kMaster;
  const struct {
    Check check;
    JoiningAgent agent;
    int status;
    bool keeps_service = true;
  } cases[] = {{live, {"holder", kHolderId}, 200},
               {live, {"holder", kRivalId}, 200},
               {live, {"holder", kHolderId, "10.0.0.2", "10.0.0.1"}, 200},
               {live, {"holder", kHolderId, "10.0.0.2", "10.0.0.2"}, 409},
               {live, {.id = kHolderId}, 409},
               {live, {.token = master}, 409},
               {live, {.name = "HOST"}, 409},
               {live, {.id = kHolderId, .name = "other"}, 409},
               {live, {.token = master, .name = "n1"}, 409},
               {patient, {}, 409},
               {patient, {.token = master}, 200},
               {patient, {.former_address = "10.0.0.1", .token = master}, 409},
               {failed, {"holder", kHolderId}, 200},
               {failed, {.address = "10.0.0.2"}, 200, false},
               {failed, {.id = kHolderId}, 200, false},
               {failed, {.token = master}, 200},
               {failed, {.forwarded = true}, 400},
               {older, {}, 409},
               {older, {.id = kHolderId}, 409},
               {older, {.token = master}, 200},
               {older, {.address = "10.0.0.2", .token = master}, 409},
               {imported, {}, 403},
               {imported, {.id = kHolderId}, 200},
               {external, {}, 403},
               {external, {.token = master}, 200}};
  for (const auto& one : cases) {
    SCOPED_TRACE(&one - cases);
    TestApi server(AsConsulServer);
    server.api.deliver_heartbeat = [](const std::string&, const auto& done) { done(true); };
    server.Apply({Op(Verb::kSet, node), Op(Verb::kSet, one.check), Op(Verb::kSet, Service{"host", "web", "web"})});
    EXPECT_EQ(one.agent.Join(server), one.status);
    EXPECT_EQ(one.agent.Beat(server), one.status == 200 || one.agent.forwarded ? one.status : 409);
    EXPECT_EQ(server.store().Find<Service>(NodeScopedKey("host", "web")) != nullptr, one.keeps_service);
  }
}

TEST(ConsulLivenessApiTest, MemberNeedsATokenToJoinAndWithRequireAuthAlsoAfterwards) {
  for (const bool required : {false, true}) {
    TestApi server([required](Options& options, ApiContext&) { options.acl.required = required; });
    server.api.deliver_heartbeat = [](const std::string&, const auto& done) { done(true); };
    server.Apply({Op(Verb::kSet, Token{kRivalId, "weak"})});
    const JoiningAgent weak{.token = "weak"};
    EXPECT_EQ(weak.Join(server), 403);
    EXPECT_EQ(JoiningAgent{.token = TestApi::kMaster}.Join(server), 200);
    EXPECT_EQ(weak.Beat(server), required ? 403 : 200);
    EXPECT_EQ(weak.Join(server), required ? 403 : 200);
    EXPECT_EQ(weak.Put(server, "agent/check/register", R"({"Name":"c","TTL":"1s"})"), 403);
    EXPECT_EQ(weak.Put(server, "catalog/deregister", R"({"Node":"n1"})"), 403);
    EXPECT_EQ(weak.Put(server, "catalog/deregister", R"({"Node":"host"})"), required ? 403 : 200);
  }
}

TEST(ConsulLivenessApiTest, ResponseToAHeartbeatSaysWhetherTheDatacenterIsLarge) {
  TestApi server(AsConsulServer);
  server.api.deliver_heartbeat = [](const std::string&, const auto& done) { done(true); };
  const JoiningAgent agent;
  ASSERT_EQ(agent.Join(server), 200);
  const auto beat = [&] {
    net::HttpRequest request{"PUT",
                             "/v1/internal/agent/heartbeat",
                             agent.address,
                             {{kNodeHeader, agent.name}, {kNodeSecretHeader, agent.secret}}};
    TestExchange exchange;
    exchange.handler = server.api.OpenHttp(request, exchange);
    server.RunUntilIdle();
    return exchange.result.value().body;
  };
  EXPECT_EQ(beat(), "");
  for (const std::string& name : Numbered(3'000, "other-#")) server.Apply({Op(Verb::kSet, Node{name})});
  EXPECT_EQ(beat(), kLargeDatacenter);
}

TEST(ConsulLivenessApiTest, HeartbeatFailsIfItDoesNotReachTheLeader) {
  TestApi server(AsConsulServer);
  server.api.deliver_heartbeat = [](const std::string&, const auto& done) { done(false); };
  EXPECT_EQ(JoiningAgent().Join(server), 200);
  EXPECT_EQ(JoiningAgent().Beat(server), 500);
}

}  // namespace
}  // namespace quorate::frontend::consul
