#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "frontend/consul/responses_testing.h"

namespace quorate::frontend::consul {
namespace {

TEST(ConsulClusterRoutesTest, JoinSucceedsOnlyForTheAddressOfAKnownMember) {
  TestApi server;
  server.api.group().members = [] { return std::vector<Member>{{host::kSelf, "n1", "h1", 2380}}; };
  ExpectResponses(server, {{"PUT agent/join/h1", "", "200 "}, {"PUT agent/join/h1:2380", "", "200 "}});
  for (const char* line : {"PUT agent/join/h2", "PUT agent/join/h1:1"})
    EXPECT_EQ(server.RoundTrip(line).status, 501) << line;
}

TEST(ConsulClusterRoutesTest, ForceLeaveRemovesOnlyAFailedAgentAndNeedsOperatorWrite) {
  TestApi server;
  for (const char* status : {kPassing, kCritical}) {
    server.Apply({Op(Verb::kSet, Node{.name = status, .address = "h"}),
                  Op(Verb::kSet, Check{.node = status, .id = kSerfHealth, .status = status, .run_by_agent = true})});
  }
  ExpectResponses(server, {{"PUT agent/force-leave/critical", "", "403 Permission denied"}},
                  AddTokenWithRules(server, "reader", R"(operator = "read")"));
  ExpectResponses(server, {{"PUT agent/force-leave/passing", "", "200 "},
                           {"PUT agent/force-leave/critical", "", "200 "},
                           {"PUT agent/force-leave/none", "", "500 agent: No node found with name 'none'"}});
  EXPECT_EQ(FieldOfEachItem(server.RoundTrip("GET agent/members"), "Name"), Strings{"passing"});
}

TEST(ConsulClusterRoutesTest, MetricsInJsonHaveOneGaugePerSampleAndNoComments) {
  TestApi server;
  server.api.group().metrics = [] { return std::string("# TYPE a gauge\na 1\nb 2.5\n"); };
  const net::HttpResponse response = server.RoundTrip("GET agent/metrics");
  EXPECT_EQ(Input(response.body)["Gauges"].raw(),
            R"([{"Name":"a","Labels":{},"Value":1},{"Name":"b","Labels":{},"Value":2.5}])");
}

TEST(ConsulClusterRoutesTest, MetricsInJsonHaveTheirLabelsApartFromTheName) {
  TestApi server;
  server.api.group().metrics = [] { return std::string(R"(a{x="",y="b=\"c, d\"\\\n}"} 1)") + "\n"; };
  const net::HttpResponse response = server.RoundTrip("GET agent/metrics");
  const std::string expected = R"([{"Name":"a","Labels":{"x":"","y":"b=\"c, d\"\\\n}"},"Value":1}])";
  EXPECT_EQ(Input(response.body)["Gauges"].raw(), expected);
}

}  // namespace
}  // namespace quorate::frontend::consul
