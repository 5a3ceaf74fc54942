#include "server/services/space_messages.h"

#include <gtest/gtest.h>

namespace quorate::server {
namespace {

TEST(SpaceMessagesTest, InfoReportsTheConfiguredPortsOfEachProtocol) {
  v1::SpaceRequest request;
  request.set_listen("127.0.0.1:2400");
  request.set_listen_zookeeper("127.0.0.1:2181");
  request.set_listen_consul("127.0.0.1:8500,127.0.0.1:8501");
  request.set_listen_dns("127.0.0.1:8600");
  coord::Space space;
  ASSERT_TRUE(ApplySpaceSettings(request, space).ok());

  const v1::SpaceInfo info = MakeSpaceInfo(space, {}, {});
  EXPECT_EQ(info.settings().listen(), request.listen());
  EXPECT_EQ(info.settings().listen_zookeeper(), request.listen_zookeeper());
  EXPECT_EQ(info.settings().listen_consul(), request.listen_consul());
  EXPECT_EQ(info.settings().listen_dns(), request.listen_dns());
}

TEST(SpaceMessagesTest, DefaultIsServingOnlyWhileAllNodesReport) {
  spaces::Nodes nodes{{NodeId(1), "n1", ""}, {NodeId(2), "n2", ""}, {NodeId(3), "n3", ""}};
  spaces::Reports reports;
  for (const spaces::NodeInfo& node : nodes) {
    reports[coord::kSystemGroup].push_back({.group = coord::kSystemGroup,
                                            .replica = MemberIdOf(node.id),
                                            .is_leader = node.name == "n2",
                                            .is_serving = true,
                                            .contents = {{.znodes = 7}}});
  }
  const v1::SpaceInfo info = MakeDefaultSpaceInfo({}, nodes, reports);
  EXPECT_EQ(info.state(), "serving");
  EXPECT_EQ(info.leader(), "n2");
  EXPECT_EQ(info.contents().znodes(), 7u);
  nodes[2].reachable = false;
  reports[coord::kSystemGroup].pop_back();
  const v1::SpaceInfo degraded = MakeDefaultSpaceInfo({}, nodes, reports);
  EXPECT_EQ(degraded.state(), "degraded");
  EXPECT_EQ(degraded.copies(2).role(), "unreachable");
}

}  // namespace
}  // namespace quorate::server
