#include "server/spaces/doors/signs.h"

#include <gtest/gtest.h>

namespace quorate::server::spaces {
namespace {

TEST(SignsTest, PortOfASpaceIsAdvertisedOnlyWhileItIsOpen) {
  ServeConfig config;
  Signs urls(config);
  SpaceAddress port;
  port.space = "shop";
  port.address.at = {"127.0.0.1", 2400};

  EXPECT_TRUE(urls.Show({port}));
  EXPECT_EQ(urls.UrlsOf("shop", config.self), std::vector<std::string>{"http://127.0.0.1:2400"});
  EXPECT_TRUE(urls.UrlsOf("other", config.self).empty());
  EXPECT_FALSE(urls.Show({port})) << "The same ports are no change.";

  EXPECT_TRUE(urls.Show({}));
  EXPECT_TRUE(urls.UrlsOf("shop", config.self).empty());
}

}  // namespace
}  // namespace quorate::server::spaces
