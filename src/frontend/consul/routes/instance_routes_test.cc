#include <gtest/gtest.h>

#include <optional>
#include <regex>
#include <set>
#include <string>
#include <vector>

#include "coord/consul/credential_token.h"
#include "coord/consul/indexes.h"
#include "coord/consul/instance_node.h"
#include "frontend/consul/description.h"
#include "frontend/consul/group_client_testing.h"
#include "frontend/consul/routes/catalog_testing.h"

namespace quorate::frontend::consul {
namespace {

class ConsulInstanceRoutesTest : public ConsulCatalogFixture {
 protected:
  static constexpr char kPut[] = "PUT quorate/instance/web/a", kDelete[] = "DELETE quorate/instance/web/a";
  static constexpr char kBody[] = R"({"Port":80,"Tags":["v1"],"Meta":{"k":"v"},"TTL":"1m"})";

  ConsulInstanceRoutesTest() { UseRules(R"(service "web" { policy = "write" })"); }

  // Returns the name of the instance's node.
  std::string Register(const std::string& line = kPut, const std::string& body = kBody) {
    const net::HttpResponse response = server.RoundTrip(line, body, secret);
    EXPECT_EQ(response.status, 200) << line << ": " << response.body;
    return Input(response.body)["Node"].Text();
  }
  bool HasNode(const std::string& name) const { return server.store().Find<Node>(name) != nullptr; }
  Index CatalogIndex() const { return IndexOfCatalog(server.store()); }

  // Starts a request on a member whose barriers and proposals the test completes.
  void StartScripted(const std::string& method, TestExchange* exchange) {
    if (!scripted) scripted.emplace(server.api.options(), backend.ContextOver(server));
    server.RunUntilIdle();
    net::HttpRequest request{method, "/v1/quorate/instance/web/a", kBody, {{"x-consul-token", secret}}};
    exchange->handler = scripted->OpenHttp(request, *exchange);
    server.RunUntilIdle();
  }
  void PassBarrier() {
    backend.CompleteBarrier();
    server.RunUntilIdle();
  }
  void ApplyProposal() {
    backend.CompleteProposal(server.Apply(backend.ProposedOperations()));
    server.RunUntilIdle();
  }

  ScriptedBackend backend;
  std::optional<Api> scripted;
};

TEST_F(ConsulInstanceRoutesTest, RateLimitsApplyToANewInstanceButNotToItsRenewalsOrRemoval) {
  const auto is_limited = [this](const Route& route) {
    Request request;
    request.name = "web/a";
    return (RequestTraitsOf(route, request, server.store()) & requests::kUnlimited) == 0;
  };
  const Route put = InstanceRoutes().at(0), remove = InstanceRoutes().at(1);
  EXPECT_TRUE(is_limited(put));
  Register();
  EXPECT_FALSE(is_limited(put));
  EXPECT_FALSE(is_limited(remove));
}

TEST_F(ConsulInstanceRoutesTest, InstanceHasTheCallersAddressAndGoesWithItsNode) {
  const std::string node = Register();
  EXPECT_EQ(Stored<Service>("a", node).address, "192.0.2.1");
  EXPECT_EQ(Stored<Check>("service:a", node).status, kPassing);
  EXPECT_EQ(server.store().Find<Node>(node)->meta, (Pairs{{kInstanceMetaKey, "web/a"}}));

  EXPECT_EQ(Register(kPut, R"({"Address":"db.example","Port":81,"TTL":"1s"})"), node);
  EXPECT_EQ(server.store().Find<Node>(node)->address, "db.example");
  EXPECT_EQ(Stored<Service>("a", node).port, 81);

  Expect({{kDelete, "", "200 {...}"}, {kDelete, "", "200 {...}"}});
  EXPECT_FALSE(HasNode(node));
  EXPECT_EQ(server.store().count<Timer>(), 0U);
}

TEST_F(ConsulInstanceRoutesTest, NodeNamesAreDistinctDnsLabels) {
  secret = TestApi::kMaster;
  std::set<std::string> names;
  const std::string longest(256, 's');
  for (const std::string& path : Strings{"web/a", "web/A", "Web/a", "web-a/b", "web/a-b", "_/a", "-x_/-",
                                         longest + "/a", longest + "/" + std::string(128, 'i')}) {
    const std::string name = Register("PUT quorate/instance/" + path);
    EXPECT_TRUE(std::regex_match(name, std::regex("[a-z0-9][a-z0-9-]{0,61}[a-z0-9]"))) << name;
    EXPECT_TRUE(names.insert(name).second) << path;
  }
}

TEST_F(ConsulInstanceRoutesTest, UnchangedRenewalIsOneProposalWithoutBarrierAndChangesNoIndex) {
  Register();
  const Index index = CatalogIndex();
  TestExchange exchange;
  StartScripted("PUT", &exchange);
  EXPECT_TRUE(backend.barriers.empty());
  EXPECT_EQ(backend.ProposedOperations().at(0).verb, Verb::kRenew);
  ApplyProposal();
  EXPECT_EQ(exchange.result.value().status, 200);
  EXPECT_TRUE(backend.proposals.empty());
  EXPECT_EQ(CatalogIndex(), index);

  // The batcher takes no check that is about to expire.
  Register(kPut, R"({"TTL":"1s"})");
  const Index short_ttl_index = CatalogIndex();
  Register(kPut, R"({"TTL":"1s"})");
  EXPECT_EQ(CatalogIndex(), short_ttl_index);
}

TEST_F(ConsulInstanceRoutesTest, RenewalRepairsWhatChangedBeforeItWasApplied) {
  const std::string node = Register();
  for (const Operation& change : {Op(Verb::kDelete, Node{node}), Op(Verb::kDelete, Check{node, "service:a"}),
                                  Op(Verb::kReport, Check{.node = node, .id = "service:a", .status = kCritical})}) {
    TestExchange exchange;
    StartScripted("PUT", &exchange);
    server.Apply({change});
    backend.CompleteProposal();
    server.RunUntilIdle();
    ApplyProposal();
    EXPECT_EQ(exchange.result.value().status, 200);
    EXPECT_EQ(Stored<Check>("service:a", node).status, kPassing);
  }
}

TEST_F(ConsulInstanceRoutesTest, ForeignRecordsSurviveEvenIfTheyAppearDuringTheWrite) {
  const std::string name = Register();
  const Node marked = *server.store().Find<Node>(name);
  const Operation other = Op(Verb::kSet, Service{.node = name, .id = "b", .name = "db"});
  const std::vector<Operations> foreign{
      {Op(Verb::kSet, Node{.name = name, .address = "10.0.0.9"})},
      {Op(Verb::kSet, Node{.name = name, .meta = {{kInstanceMetaKey, "db/a"}}})},
      {Op(Verb::kSet, marked), Op(Verb::kSet, Service{.node = name, .id = "a", .name = "db"})},
      {Op(Verb::kSet, marked), other, Op(Verb::kSet, Check{.node = name, .id = "service:a", .service_id = "b"})},
      {Op(Verb::kSet, marked), Op(Verb::kSet, Check{.node = name, .id = "service:a"})}};
  for (const Operations& records : foreign) {
    for (const char* method : {"PUT", "DELETE"}) {
      server.Apply({Op(Verb::kDelete, Node{name})});
      if (method[0] == 'D') Register();
      TestExchange exchange;
      StartScripted(method, &exchange);
      PassBarrier();
      server.Apply({Op(Verb::kDelete, Node{name})});
      ASSERT_TRUE(server.Apply(records).failures.empty());
      const Index index = CatalogIndex();

      ApplyProposal();
      EXPECT_EQ(exchange.result.value().status, 403) << method;
      Expect(
          {{kPut, kBody, "403 Permission denied: another ..."}, {kDelete, "", "403 Permission denied: another ..."}});
      EXPECT_EQ(CatalogIndex(), index);
    }
  }
}

TEST_F(ConsulInstanceRoutesTest, SameRegistrationThroughAnotherMemberIsNoConflict) {
  TestExchange exchange;
  StartScripted("PUT", &exchange);
  PassBarrier();
  Register();
  ApplyProposal();
  ApplyProposal();
  EXPECT_EQ(exchange.result.value().status, 200);
}

TEST_F(ConsulInstanceRoutesTest, NodeStaysUntilItsLastServiceIsDeleted) {
  const std::string node = Register();
  Set(Service{.node = node, .id = "b", .name = "db"});
  Expect({{kDelete, "", "200 {...}"}});
  EXPECT_EQ(Stored<Service>("b", node).name, "db");
  server.Apply({Op(Verb::kDelete, Service{node, "b"})});
  EXPECT_FALSE(HasNode(node));
}

TEST_F(ConsulInstanceRoutesTest, OnlyAMarkedNodeGoesWithItsServiceAndOnlyFromLevel13) {
  for (const std::uint32_t level : {kInstanceNodeLevel - 1, kInstanceNodeLevel}) {
    TestApi member(level);
    for (const Node& node : {Node{.name = "plain"}, Node{.name = "marked", .meta = {{kInstanceMetaKey, "web/a"}}}}) {
      const Service service{.node = node.name, .id = "a", .name = "web"};
      member.Apply({Op(Verb::kSet, node), Op(Verb::kSet, service), Op(Verb::kDelete, service)});
      const bool is_deleted = level == kInstanceNodeLevel && IsInstanceNode(node);
      EXPECT_EQ(member.store().Find<Node>(node.name) == nullptr, is_deleted) << node.name << " at " << level;
    }
    EXPECT_EQ(member.RoundTrip(kPut, kBody).status, level == kInstanceNodeLevel ? 200 : 500);
  }
}

TEST_F(ConsulInstanceRoutesTest, StoredTokenOfACredentialWorksOnlyWhileTheCredentialIsListed) {
  std::string listed = "0123456789abcdef";
  const Token token{.id = TokenIdOfCredential(listed), .secret = "s", .grants = {.services = {{"web"}}}};
  TestApi member([&listed](Options& options, ApiContext&) {
    options.acl.is_listed = [&listed](std::string_view id) { return id == listed; };
  });
  member.Apply({Op(Verb::kSet, token)});
  EXPECT_EQ(member.RoundTrip(kPut, kBody, "s").status, 200);
  listed.clear();
  EXPECT_EQ(StatusAndBody(member.RoundTrip(kPut, kBody, "s")), "403 ACL not found");

  Set(token);  // This cluster lists no credentials at all.
  EXPECT_EQ(server.RoundTrip(kPut, kBody, "s").status, 403);
}

TEST_F(ConsulInstanceRoutesTest, OverviewShowsOnlyWhatTheTokenMayReadAndPagesLoseNothing) {
  Operations operations{Op(Verb::kSet, Node{.name = "open"}), Op(Verb::kSet, Node{.name = "hidden"}),
                        Op(Verb::kSet, Check{.node = "open", .id = "disk", .status = kWarning})};
  for (const std::string& id : Numbered(2'001, "#")) {
    operations.push_back(Op(Verb::kSet, Service{.node = "open", .id = id, .name = "web"}));
    operations.push_back(Op(Verb::kSet, Service{.node = "hidden", .id = id, .name = "web"}));
    operations.push_back(Op(Verb::kSet, Service{.node = "open", .id = id + "x", .name = "secret"}));
  }
  ASSERT_TRUE(server.Apply(operations).failures.empty());
  UseRules(R"(service "web" { policy = "read" } node "open" { policy = "read" })");

  for (const std::string target : {"GET quorate/services", "GET quorate/services/web"}) {
    std::set<std::string> ids;
    std::uint64_t warning = 0;
    std::string after;
    do {
      const std::string body = server.RoundTrip(std::string(target).append("?after=").append(after), "", secret).body;
      EXPECT_FALSE(body.contains("hidden") || body.contains("secret"));
      Input page(body);
      for (const Value& service : page["Services"].Items()) warning += service["Warning"].Unsigned();
      for (const Value& instance : page["Instances"].Items()) EXPECT_TRUE(ids.insert(instance["ID"].Text()).second);
      after = page["Next"].Text();
    } while (!after.empty());
    EXPECT_EQ(warning + ids.size(), 2'001U) << target;
  }
}

}  // namespace
}  // namespace quorate::frontend::consul
