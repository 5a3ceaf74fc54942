#include "frontend/consul/login/jwt_config.h"

#include <gtest/gtest.h>

#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "frontend/consul/api_testing.h"

namespace quorate::frontend::consul {
namespace {

Result<JwtConfig> JwtConfigWith(const std::string& fields) {
  return JwtConfigOf({.type = kJwtMethodType, .config = "{" + fields + "}"});
}

TEST(ConsulJwtConfigTest, ZeroLeewaySelectsTheDefaultAndNegativeLeewayMeansNone) {
  const auto leeways = [](const std::string& fields) {
    const Result<JwtConfig> config = JwtConfigWith(R"("JWKSURL":"u",)" + fields);
    return std::tuple(config->expiration_leeway_seconds, config->not_before_leeway_seconds, config->clock_skew_seconds);
  };
  EXPECT_EQ(leeways(R"("ClockSkewLeeway":0)"), std::tuple(150, 150, 60));
  EXPECT_EQ(leeways(R"("ExpirationLeeway":"2m","NotBeforeLeeway":-1,"ClockSkewLeeway":"-1s")"), std::tuple(120, 0, 0));
}

TEST(ConsulJwtConfigTest, OnlyDiscoveryDefaultsToRs256) {
  EXPECT_EQ(JwtConfigWith(R"("JWKSURL":"u","JWKSCACert":"ca")")->keys, (KeySource{{}, "u", "", "ca", {}}));
  const std::string discovery = R"("OIDCDiscoveryURL":"d","OIDCDiscoveryCACert":"ca")";
  EXPECT_EQ(JwtConfigWith(discovery)->keys, (KeySource{{}, "", "d", "ca", {"RS256"}}));
  EXPECT_EQ(JwtConfigWith(discovery + R"(,"JWTSupportedAlgs":"EdDSA")")->keys.algorithms, Strings{"EdDSA"});
}

TEST(ConsulJwtConfigTest, ContradictoryOrOversizedConfigIsRefused) {
  const auto keys = [](std::size_t count) { return R"("JWTValidationPubKeys":[)" + Repeated(count, R"("#")") + "]"; };
  EXPECT_TRUE(JwtConfigWith(keys(64)).ok());
  const std::vector<std::pair<std::string, std::string>> cases{
      {keys(65), "JWTValidationPubKeys has more than 64 keys"},
      {keys(1) + R"(,"JWKSCACert":"ca")", "'JWKSCACert' should not be set unless 'JWKSURL' is set"},
      {keys(1) + R"(,"OIDCDiscoveryCACert":"ca")",
       "'OIDCDiscoveryCACert' should not be set unless 'OIDCDiscoveryURL' is set"},
      {keys(1) + R"(,"ClaimMappings":{"a":"x","b":"x"})", R"(ClaimMappings contains multiple mappings for key "x")"}};
  for (const auto& [fields, reason] : cases)
    EXPECT_EQ(JwtConfigWith(fields).status().message(), "Invalid Auth Method: " + reason);
}

}  // namespace
}  // namespace quorate::frontend::consul
