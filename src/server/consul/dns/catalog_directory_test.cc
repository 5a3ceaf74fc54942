#include "server/consul/dns/catalog_directory.h"

#include <gtest/gtest.h>

#include "frontend/consul/api_testing.h"

namespace quorate::server::consul {
namespace {

TEST(CatalogDirectoryTest, PreparedQueryKeepsNearAndResolvesAgentToTheLocalNode) {
  using frontend::consul::TestApi;
  const std::pair<std::string, std::string> cases[] = {{"", ""}, {"n7", "n7"}, {"_ip", "_ip"}, {"_agent", "n1"}};
  for (const auto& [near, expected] : cases) {
    TestApi fixture;
    const coord::consul::PreparedQuery query{.id = "id", .name = "q", .service = "web", .near = near};
    coord::consul::Operations operations;
    operations.push_back(Op(coord::consul::Verb::kSet, query));
    ASSERT_TRUE(fixture.Apply(operations).failures.empty());
    CatalogDirectory directory(fixture.member.machine->consul(), fixture.api.acl_resolver(),
                               {"dc1", "n1", TestApi::kMaster, false, fixture.backend});
    directory.generation();
    const auto result = directory.RunQuery("q");
    ASSERT_TRUE(result.has_value());
    EXPECT_EQ(result->near, expected);
  }
}

}  // namespace
}  // namespace quorate::server::consul
