#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "frontend/consul/responses_testing.h"
#include "frontend/consul/routes/catalog_testing.h"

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

using ConsulEventApiTest = ConsulCatalogFixture;

TEST_F(ConsulEventApiTest, FiringReturnsTheEventWithItsPayloadAndFilters) {
  Expect({{"PUT event/fire/e?node=n&service=s&tag=t", "abc",
           R"(200 {"ID":"...","Name":"e","Payload":"YWJj","NodeFilter":"n","ServiceFilter":"s","TagFilter":"t",)"
           R"("Version":1,"LTime":0})"}});
}

TEST_F(ConsulEventApiTest, EventWithAnInvalidFilterOrMoreThan512BytesIsRefused) {
  std::string payload(400, 'p');
  payload.append(512 - Pack(Event{kSomeUuid, "e", payload}).bytes.size(), 'p');
  Expect({{"PUT event/fire/e?tag=t", "", "500 Cannot provide tag filter without service filter"},
          {"PUT event/fire/e?node=(", "", "500 Invalid node filter: ..."},
          {"PUT event/fire/e?service=(", "", "500 Invalid service filter: ..."},
          {"PUT event/fire/e?service=s&tag=(", "", "500 Invalid tag filter: ..."},
          {"PUT event/fire/e", payload + "p", "500 user event exceeds configured limit of 512 bytes before encoding"},
          {"GET event/list", "", "200 []"},
          {"PUT event/fire/e", payload, "200 ..."}});
}

TEST_F(ConsulEventApiTest, ListHasTheReadableEventsOfTheNameInTheOrderOfFiring) {
  for (const std::string target : {"c", "a?node=other", "b?service=consul", "a"})
    Expect({{"PUT event/fire/" + target, "", "200 ..."}});
  EXPECT_EQ(Select("event/list", {"Name"}), "c b a");
  EXPECT_EQ(Select("event/list?name=b", {"Name"}), "b");
  UseRules("event a {policy=read} event b {policy=write}");
  Expect({{"PUT event/fire/a", "", kForbidden}, {"PUT event/fire/b", "", "200 ..."}});
  EXPECT_EQ(Select("event/list", {"Name"}), "b a b");
}

TEST_F(ConsulEventApiTest, EventWithOnlyANodeFilterReachesANodeWithoutServices) {
  Set(Event{.id = "1", .node_filter = "bare"});
  EXPECT_PRED2(MatchesWithGaps, Forward("bare", "GET", "event/list"), "200 [{...}]");
}

TEST_F(ConsulEventApiTest, IndexIsTheXorOfBothHalvesOfTheLastListedId) {
  EXPECT_EQ(ResponseHeader(Get("event/list"), "X-Consul-Index"), "1");
  Set(Event{"f1234567-89ab-cdef-1357-9bdf2468ace1"});
  Set(Event{.id = kSomeUuid, .node_filter = "other"});
  EXPECT_EQ(ResponseHeader(Get("event/list"), "X-Consul-Index"),
            std::to_string(0xf123456789abcdefU ^ 0x13579bdf2468ace1U));
}

TEST_F(ConsulEventApiTest, BlockingListEndsWithAMatchingEventOrWithItsWaitTime) {
  EXPECT_FALSE(IsWokenBy("event/list?name=a", Op(Verb::kSet, Event{kSomeUuid, "b"})));
  EXPECT_TRUE(IsWokenBy("event/list?name=a", Op(Verb::kSet, Event{kSomeUuid, "a"})));
  TestExchange list;
  server.Open(&list, "GET event/list?name=c&index=1&wait=10ms");
  server.member.AdvanceTime(50 * kMillisecond);
  EXPECT_EQ(StatusAndBody(list.result.value()), "200 []");
}

TEST_F(ConsulEventApiTest, ExpensiveMatchRunsOffTheEventLoop) {
  Set(Service{"n1", "web", "web", {std::string(20'000, 'a')}}, Event{"1", "e", "", "", "web", "b{100}"});
  TestExchange list;
  server.Open(&list, "GET event/list");
  server.member.executor.RunDue();
  EXPECT_EQ(server.background.size(), 1U);
  server.RunUntilIdle();
  EXPECT_EQ(StatusAndBody(list.result.value()), "200 []");
}

}  // namespace
}  // namespace quorate::frontend::consul
