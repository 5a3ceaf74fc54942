#include <gtest/gtest.h>

#include <string>

#include "base/testing/cost.h"
#include "frontend/consul/responses_testing.h"

namespace quorate::frontend::consul {
namespace {

TEST(ConsulCatalogRoutesTest, DeregistrationNeedsTheLocalDatacenterAndTheRightToWriteTheRecord) {
  TestApi server;
  server.Apply({Op(Verb::kSet, Node{"a"}), Op(Verb::kSet, Service{"a", "web", "web"}),
                Op(Verb::kSet, Service{"a", "db", "db"}), Op(Verb::kSet, Check{"a", "disk"})});
  const std::string line = "PUT catalog/deregister";
  ExpectResponses(server,
                  {{line, R"({"Node":"a"})", "403 Permission denied"},
                   {line, R"({"Node":"a","ServiceID":"db"})", "403 Permission denied"},
                   {line, R"({"Node":"a","CheckID":"disk"})", "403 Permission denied"},
                   {line, R"({"Node":"a","CheckID":"x"})", "500 Unknown check 'x'"},
                   {line, R"({"Node":"a","ServiceID":"web"})", "200 true"}},
                  AddTokenWithRules(server, "web", R"(service "web" { policy = "write" })"));
  ExpectResponses(server, {{line, R"({"Node":"a","Datacenter":"mars"})", "500 No path to datacenter"},
                           {"GET catalog/services", "", R"(200 {"consul":[],"db":[]})"},
                           {line, R"({"Node":"a","Datacenter":"dc1"})", "200 true"},
                           {"GET catalog/services", "", R"(200 {"consul":[]})"}});
}

TEST(ConsulCatalogRoutesTest, ServiceListWithManyTagsIsMergedOffTheEventLoop) {
  TestApi server;
  const Strings tags = Numbered(20'000, std::string(40, 't') + "#");
  server.Apply({Op(Verb::kSet, Service{"n1", "web", "web", tags})});
  TestExchange list;
  const Cost on_loop = MeasureCost([&] {
    server.Open(&list, "GET catalog/services");
    server.member.executor.RunDue();
  });
  EXPECT_LT(on_loop.allocations, 1'000);  // Merging allocates once for each tag.
  EXPECT_EQ(server.background.size(), 1U);
  server.RunUntilIdle();
  EXPECT_EQ(Input(list.result.value().body)["web"].Items().size(), tags.size());
}

}  // namespace
}  // namespace quorate::frontend::consul
