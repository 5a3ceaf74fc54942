#include <gtest/gtest.h>

#include <string>

#include "frontend/consul/responses_testing.h"

namespace quorate::frontend::consul {
namespace {

TEST(ConsulQueryRoutesTest, InvalidQueryIsRefusedAndNotStored) {
  TestApi server;
  const std::string invalid = "500 Invalid prepared query: ";
  ExpectResponses(
      server, {{"POST query", R"({"Name":"q"})", invalid + "Must provide a Service name to query"},
               {"POST query", R"({"Service":{"Service":"s"}})", invalid + "Must be bound to a session"},
               {"POST query", R"({"Name":"q","Token":"<hidden>"})",
                invalid + "Bad Token '<hidden>', it looks like a query definition with a redacted token was submitted"},
               {"POST query", R"({"Name":"q","Service":{"Service":"s","Failover":{"NearestN":-1}}})",
                invalid + "Bad NearestN '-1', must be >= 0"},
               {"POST query", R"({"Name":"q","Service":{"Service":"s"},"DNS":{"TTL":"-1ns"}})",
                invalid + "DNS TTL '-1', must be >=0"},
               {"POST query", R"({"ID":"x"})", "500 ID must be empty when creating a new prepared query"},
               {"PUT query/x", R"({"Name":"q"})", "500 Cannot modify non-existent prepared query: 'x'"},
               {"GET query", "", "200 []"}});
}

TEST(ConsulQueryRoutesTest, NearIpPutsTheNodeWithTheClientsAddressFirst) {
  TestApi server;
  for (const Node& node : {Node{"a", "", "192.0.2"}, Node{"b", "", "192.0.2.1"}, Node{"c", "", "192.0.2.10"}})
    server.Apply({Op(Verb::kSet, node), Op(Verb::kSet, Service{node.name, "web", "web"})});
  server.Apply({Op(Verb::kSet, PreparedQuery{.id = "id", .name = "q", .service = "web", .near = "_ip"})});
  const auto nearest = [&server](const std::string& parameters) {
    const net::HttpResponse response = server.RoundTrip("GET query/q/execute?limit=1" + parameters);
    return Input(response.body)["Nodes"].Items().at(0)["Node"]["Node"].Text();
  };
  for (int shuffle = 0; shuffle < 5; ++shuffle) EXPECT_EQ(nearest("") + nearest("&near=c"), "bc");
}

}  // namespace
}  // namespace quorate::frontend::consul
