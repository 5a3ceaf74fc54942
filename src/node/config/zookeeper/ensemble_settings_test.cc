#include "node/config/zookeeper/ensemble_settings.h"

#include <gtest/gtest.h>

namespace quorate::server::zookeeper {
namespace {

TEST(EnsembleSettingsTest, KeyThatRequestsAnUnsupportedProtectionIsRejected) {
  for (const std::string key : {"admin.forceHttps", "admin.needClientAuth", "metricsProvider.ssl.need.client.auth"}) {
    for (const std::string origin : {"zoo.cfg:3", "--zookeeper"}) {
      Properties properties;
      properties.Set(key, "true", origin);
      EnsembleSettings settings;
      IgnoreUnusedKeys(properties, &settings);
      EXPECT_FALSE(properties.status().ok()) << key;
      const std::string prefix = std::string(origin).append(": ").append(key).append(": ");
      EXPECT_TRUE(properties.status().message().starts_with(prefix)) << key;
    }
  }
}

TEST(EnsembleSettingsTest, DisabledProtectionAndUnknownKeyInAFileAreIgnored) {
  Properties properties;
  properties.Set("admin.forceHttps", "FALSE", "zoo.cfg:1");
  properties.Set("preAllocSize", "1024", "zoo.cfg:2");
  EnsembleSettings settings;
  IgnoreUnusedKeys(properties, &settings);
  EXPECT_TRUE(properties.status().ok()) << properties.status().message();
  EXPECT_EQ(settings.ignored_keys, "admin.forceHttps, preAllocSize");
}

}  // namespace
}  // namespace quorate::server::zookeeper
