#include <gtest/gtest.h>

#include <string>

#include "frontend/consul/responses_testing.h"
#include "frontend/consul/routes/catalog_testing.h"

namespace quorate::frontend::consul {
namespace {

TEST(ConsulCoordinateRoutesTest, ReadReturnsOnlyValidCoordinatesOfTheRequestedReadableNodes) {
  TestApi server;
  const std::string coordinate = R"({"Vec":[1,2,3,4,5,6,7,8.5],"Error":1.5,"Adjustment":-2,"Height":3})";
  const auto update = [&coordinate](const std::string& node, const std::string& expected) {
    return ExpectedResponse{"PUT coordinate/update", R"({"Node":")" + node + R"(","Coord":)" + coordinate + "}",
                            expected};
  };
  const auto item = [&coordinate](const std::string& node) {
    return R"({"Node":")" + node + R"(","Segment":"","Coord":)" + coordinate + "}";
  };
  server.Apply({Op(Verb::kSet, Node{"Web"}), Op(Verb::kSet, Node{"web2"}),
                Op(Verb::kSet, Note{std::string(kCoordinateNotePrefix) + "damaged", "{"})});
  ExpectResponses(server, {update("Web", "200 "),
                           update("web2", "200 "),
                           update("unregistered", "200 "),
                           {"GET coordinate/nodes", "", "200 [" + item("Web") + "," + item("web2") + "]"},
                           {"GET coordinate/node/WEB", "", "200 [" + item("Web") + "]"},
                           {"GET coordinate/node/we", "", "404 "},
                           {"GET coordinate/node/damaged", "", "404 "}});
  ExpectResponses(server,
                  {update("web2", "403 Permission denied"),
                   {"GET coordinate/nodes", "", "200 [" + item("web2") + "]"},
                   {"GET coordinate/node/Web", "", "404 "}},
                  AddTokenWithRules(server, "reader", R"(node "web2" { policy = "read" })"));
  ExpectResponses(server, {{"GET coordinate/nodes", "", "200 []"}, {"GET coordinate/node/Web", "", "404 "}},
                  kAnonymousSecret);
}

class ConsulCoordinateApiTest : public ConsulCatalogFixture {
 protected:
  void Place(const std::string& node, const std::string& json) {
    Set(Node{node}, Note{kCoordinateNotePrefix + node, json});
  }
};

TEST_F(ConsulCoordinateApiTest, UpdateNeedsExactlyEightNumbers) {
  const std::string line = "PUT coordinate/update", seven = R"({"Node":"n1","Coord":{"Vec":[1,2,3,4,5,6,7)";
  Expect({{line, seven + "]}}", "500 incompatible coordinate"},
          {line, seven + ",8,9]}}", "500 incompatible coordinate"},
          {line, seven + ",true]}}", kUndecodable},
          {"GET coordinate/nodes", "", "200 []"}});
}

TEST_F(ConsulCoordinateApiTest, ReadBlocksUntilACoordinateChangesAndNeedsALeader) {
  EXPECT_TRUE(IsWokenBy("coordinate/nodes", Op(Verb::kSet, Note{"coordinate/n1", "{}"})));
  LoseLeader();
  Expect({{"GET coordinate/node/n1", "", "500 No cluster leader"}});
}

TEST_F(ConsulCoordinateApiTest, NearSortsByEuclideanDistancePlusHeightAndAdjustment) {
  Place("origin", R"({"Vec":[10,20],"Height":9})");
  Place("six", R"({"Vec":[10,21],"Height":5})");
  Place("five", R"({"Vec":[13,16]})");
  Place("four", R"({"Vec":[6,20]})");
  Place("three", R"({"Vec":[10,28],"Adjustment":-5})");
  Place("half", R"({"Vec":[10,20.5]})");
  Place("quarter", R"({"Vec":[10,20],"Height":0.25})");
  EXPECT_EQ(Select("catalog/nodes?near=ORIGIN", {"Node"}), "origin quarter half three four five six n1");
}

TEST_F(ConsulCoordinateApiTest, AdjustmentThatLeavesNoPositiveDistanceIsIgnored) {
  Place("origin", R"({"Vec":[0]})");
  Place("one", R"({"Vec":[1]})");
  Place("two", R"({"Vec":[2],"Adjustment":-2})");
  Place("three", R"({"Vec":[3],"Adjustment":-9})");
  EXPECT_EQ(Select("catalog/nodes?near=origin", {"Node"}), "origin one two three n1");
}

TEST_F(ConsulCoordinateApiTest, NodesWithoutAKnownDistanceComeLastInTheirOriginalOrder) {
  Place("origin", R"({"Vec":[0,0],"Height":-1e308})");
  Place("overflow", R"({"Vec":[0,0],"Height":-1e308})");
  Place("short", R"({"Vec":[0]})");
  Place("valid", R"({"Vec":[1,1]})");
  EXPECT_EQ(Select("catalog/nodes?near=origin", {"Node"}), "origin valid n1 overflow short");
  EXPECT_EQ(Select("catalog/nodes?near=absent", {"Node"}), "n1 origin overflow short valid");
}

}  // namespace
}  // namespace quorate::frontend::consul
