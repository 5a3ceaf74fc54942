#include "server/consul/ui_redirect.h"

#include <gtest/gtest.h>

#include <string>

namespace quorate::server::consul {
namespace {

TEST(UiRedirectTest, WildcardListenerRedirectsToTheBrowsersHostOnlyIfItIsPlain) {
  ServeFlags flags;
  flags.listen_etcd = "0.0.0.0:2379";
  flags.advertise_etcd = "n1.example:2379";
  const ServeConfig config = *Validate(flags);
  const auto location = [&config](const char* host) {
    const net::HttpRequest request{"GET", "/ui", "", {{"host", host}}};
    return UiRedirectFilter(config, "shop", nullptr)(request, false).refusal.value().headers.at(0).second;
  };
  const std::string rest = ":2379/console/#/services?space=shop";
  EXPECT_EQ(location("n-1.example:8500"), "http://n-1.example" + rest);
  EXPECT_EQ(location("[::1]:8500"), "http://[::1]" + rest);
  for (const char* host : {"", "user@other.example", "other.example/path"})
    EXPECT_EQ(location(host), "http://localhost" + rest) << host;
}

}  // namespace
}  // namespace quorate::server::consul
