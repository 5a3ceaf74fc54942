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

}  // namespace
}  // namespace quorate::server
