#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "frontend/consul/responses_testing.h"

namespace quorate::frontend::consul {
namespace {

TEST(ConsulEventRoutesTest, EventIsListedOnlyIfAllItsFiltersMatchTheNode) {
  const std::vector<std::pair<std::string, bool>> cases{{"node=^n1$", true},
                                                        {"node=n2", false},
                                                        {"service=^web", true},
                                                        {"service=cache", false},
                                                        {"node=n2&service=web", false},
                                                        {"node=n1&service=web&tag=v2", true},
                                                        {"service=db&tag=v2", false}};
  for (const auto& [filters, listed] : cases) {
    TestApi server;
    server.Apply(
        {Op(Verb::kSet, Service{"n1", "web", "web", {"v1", "v2"}}), Op(Verb::kSet, Service{"n1", "db", "db", {"v1"}})});
    ASSERT_EQ(server.RoundTrip("PUT event/fire/deploy?" + filters).status, 200);
    EXPECT_EQ(FieldOfEachItem(server.RoundTrip("GET event/list"), "Name"), listed ? Strings{"deploy"} : Strings())
        << filters;
  }
}

}  // namespace
}  // namespace quorate::frontend::consul
