#include <gtest/gtest.h>

#include <string>

#include "frontend/consul/responses_testing.h"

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

}  // namespace
}  // namespace quorate::frontend::consul
