#include "server/routing/advertised_urls.h"

#include <gtest/gtest.h>

namespace quorate::server {
namespace {

TEST(AdvertisedUrlsTest, PortOfASpaceIsAdvertisedOnlyWhileItIsOpen) {
  ServeConfig config;
  AdvertisedUrls urls(config);
  SpaceAddress port;
  port.space = "shop";
  port.address.host_port = {"127.0.0.1", 2400};

  EXPECT_TRUE(urls.UpdateLocal({port}));
  EXPECT_EQ(urls.UrlsOf("shop", NodeIdOf(config.self)), std::vector<std::string>{"http://127.0.0.1:2400"});
  EXPECT_TRUE(urls.UrlsOf("other", NodeIdOf(config.self)).empty());
  EXPECT_FALSE(urls.UpdateLocal({port})) << "The same ports are no change.";

  EXPECT_TRUE(urls.UpdateLocal({}));
  EXPECT_TRUE(urls.UrlsOf("shop", NodeIdOf(config.self)).empty());
}

TEST(AdvertisedUrlsTest, PortOfAnotherProtocolIsKnownToPeersButIsInNoMemberList) {
  ServeConfig config;
  AdvertisedUrls here(config), there(config);
  SpaceAddress port;
  port.space = "shop";
  port.protocol = coord::SpacePort::Wire::kZooKeeper;
  port.address.host_port = {"127.0.0.1", 2400};
  const NodeId peer(7);

  there.UpdateLocal({port});
  here.SetForNode(peer, there.local());

  EXPECT_TRUE(here.IsOpenAt(peer, port));
  EXPECT_TRUE(here.UrlsOf("shop", peer).empty());
  port.protocol = coord::SpacePort::Wire::kConsul;
  EXPECT_FALSE(here.IsOpenAt(peer, port));
}

}  // namespace
}  // namespace quorate::server
