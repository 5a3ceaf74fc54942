#include "frontend/consul/routes/format.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "base/time_units.h"
#include "frontend/consul/parse.h"

namespace quorate::frontend::consul {
namespace {

// An import parses Consul's responses, so most tests here expect that writing a parsed response reproduces it.
class ConsulFormatTest : public testing::Test {
 protected:
  template <class... Arguments>
  static std::string Json(const Arguments&... arguments) {
    return Written([&](Output& out) { WriteJson(out, arguments...); });
  }
  template <class... Arguments>
  static std::string AgentJson(const Arguments&... arguments) {
    return Written([&](Output& out) { WriteAgentJson(out, arguments...); });
  }
  // Take closes open objects, so a value that follows shows whether `write` closed its own.
  template <class Write>
  static std::string Written(const Write& write) {
    Output out;
    write(out);
    const std::string json = out.Number({}, 0).Take();
    EXPECT_TRUE(json.ends_with(",0")) << json;
    return json.substr(0, json.size() - 2);
  }

  const std::string indexes = R"("CreateIndex":3,"ModifyIndex":4})";
  const std::string node_fields =
      R"({"ID":"i","Node":"n","Address":"a","Datacenter":"d","TaggedAddresses":{"lan":"l","wan":"w"},)";
  const std::string node_json = node_fields + R"("Meta":null,)" + indexes;
  const std::string service_json =
      R"({"ID":"w1","Service":"web","Tags":["x","y"],"Address":"h","TaggedAddresses":{"lan":{"Address":"l","Port":1}},)"
      R"("Meta":{"k":"v"},"Port":80,"Weights":{"Passing":5,"Warning":0},"EnableTagOverride":true,)"
      R"("Proxy":{"MeshGateway":{},"Expose":{}},"Connect":{},)" +
      indexes;
  const std::string check_fields =
      R"({"Node":"n","CheckID":"c","Name":"m","Status":"warning","Notes":"t","Output":"o","ServiceID":"w1",)"
      R"("ServiceName":"web","ServiceTags":["x"],"Type":"http","Definition":)";
  const Node node = ParseNode(Input(node_json).root());
  const Service service = ParseService(Input(service_json).root());
};

TEST_F(ConsulFormatTest, EntriesAndSessionsRoundTripWithAndWithoutOptionalFields) {
  for (const std::string& json : {R"({"LockIndex":1,"Key":"k","Flags":2,"Value":"YQ==","Session":"s",)" + indexes,
                                  R"({"LockIndex":0,"Key":"k","Flags":0,"Value":null,)" + indexes})
    EXPECT_EQ(Json(ParseEntry(Input(json).root())), json);
  for (const char* rest :
       {R"("release","TTL":"","NodeChecks":[],"ServiceChecks":null,)",
        R"("delete","TTL":"9s","NodeChecks":["a"],"ServiceChecks":[{"ID":"b","Namespace":""}],"Checks":["c"],)"}) {
    std::string json = R"({"ID":"i","Name":"m","Node":"n","LockDelay":5,"Behavior":)";
    json.append(rest).append(indexes);
    const Session session = ParseSession(Input(json).root());
    EXPECT_EQ(Json(session), json);
    EXPECT_EQ(session.ttl_ns, session.deletes_keys ? 9 * kSecond : 0);
  }
}

TEST_F(ConsulFormatTest, CheckDefinitionRoundTripsUnlessItIsHidden) {
  for (const char* definition :
       {"{},", R"({"HTTP":"http://h","DisableRedirects":true},)",
        R"({"TLSServerName":"s","TCP":"t","GRPC":"g","GRPCUseTLS":true,"AliasNode":"n","AliasService":"s","TTL":7},)",
        R"({"Interval":"1m0s","OutputMaxSize":9,"Timeout":"2s","DeregisterCriticalServiceAfter":"3s",)"
        R"("HTTP":"HTTPS://h","TLSSkipVerify":true,"TLSServerName":"s","DisableRedirects":true,)"
        R"("Header":{"A":["1","2"],"B":["3"],"C":["4"]},"Method":"POST","Body":"b"},)"}) {
    const std::string json = (check_fields + definition).append(indexes);
    Check check = ParseCheck(Input(json).root());
    EXPECT_EQ(Json(check, nullptr), json);
    EXPECT_EQ(AgentJson(check, nullptr, "1"), check_fields + R"(1,"CreateIndex":0,"ModifyIndex":0})");
    check.definition_hidden = true;
    EXPECT_EQ(Json(check, nullptr), (check_fields + "{},").append(indexes));
  }
}

TEST_F(ConsulFormatTest, InstanceListsTheChecksOfItsNodeBeforeItsOwn) {
  const std::string head = R"({"Node":)" + node_json + R"(,"Service":)" + service_json + R"(,"Checks":)";
  const Check own{"n", "own"}, of_node{"n", "node"};
  const auto node_checks = std::make_shared<const Checks>(Checks{&of_node});
  EXPECT_EQ(Json(Instance{&node, &service}), head + "[]}");
  EXPECT_EQ(Json(Instance{&node, &service}, EmptyTags::kNull), head + "null}");
  EXPECT_EQ(Json(Instance{&node, &service, {&own}}), head + "[" + Json(own, nullptr) + "]}");
  EXPECT_EQ(Json(Instance{&node, &service, {}, node_checks}), head + "[" + Json(of_node, nullptr) + "]}");
  EXPECT_EQ(Json(Instance{&node, &service, {&own}, node_checks}),
            head + "[" + Json(of_node, nullptr) + "," + Json(own, nullptr) + "]}");
  EXPECT_TRUE(
      Json(Service(), EmptyTags::kNull).starts_with(R"({"ID":"","Service":"","Tags":null,"Address":"","Meta")"));
}

TEST_F(ConsulFormatTest, CatalogAndAgentHaveTheirOwnFormatsForAService) {
  EXPECT_EQ(
      Written([this](Output& out) {
        WriteCatalogService(out, {&node, &service});
      }),
      node_fields +
          R"("NodeMeta":null,"ServiceKind":"","ServiceID":"w1","ServiceName":"web","ServiceTags":["x","y"],)"
          R"("ServiceAddress":"h","ServiceTaggedAddresses":{"lan":{"Address":"l","Port":1}},)"
          R"("ServiceWeights":{"Passing":5,"Warning":0},"ServiceMeta":{"k":"v"},"ServicePort":80,)"
          R"("ServiceEnableTagOverride":true,"ServiceProxy":{"MeshGateway":{},"Expose":{}},"ServiceConnect":{},)" +
          indexes);
  EXPECT_EQ(AgentJson(service, "f"),
            R"({"ID":"w1","Service":"web","Tags":["x","y"],"Meta":{"k":"v"},"Port":80,"Address":"h",)"
            R"("TaggedAddresses":{"lan":{"Address":"l","Port":1}},"Weights":{"Passing":5,"Warning":0},)"
            R"("EnableTagOverride":true,"ContentHash":"f"})");
}

TEST_F(ConsulFormatTest, QueryMetaReportsTheLeaderAndTheConsistencyMode) {
  EXPECT_EQ(Written([](Output& out) { WriteQueryMeta(out, true, "stale"); }),
            R"("Index":0,"LastContact":0,"KnownLeader":true,"ConsistencyLevel":"stale")");
}

}  // namespace
}  // namespace quorate::frontend::consul
