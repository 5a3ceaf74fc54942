#include "frontend/consul/login/claims.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <string>
#include <tuple>
#include <vector>

namespace quorate::frontend::consul {
namespace {

// Returns "ok", or the reason for the refusal.
std::string VerdictOnClaims(const JwtConfig& config, const std::string& claims, std::int64_t now_seconds = 1'000) {
  const Result<LoginIdentity> identity = IdentityOfClaims(config, claims, now_seconds);
  if (identity.ok()) return "ok";
  EXPECT_EQ(identity.status().code(), StatusCode::kPermissionDenied);
  return identity.status().message().substr(identity.status().message().rfind(": ") + 2);
}

TEST(ConsulClaimsTest, TokenIsValidExactlyBetweenItsTimesWidenedByTheClockSkew) {
  JwtConfig config;
  config.expiration_leeway_seconds = 200;
  config.not_before_leeway_seconds = 300;
  config.clock_skew_seconds = 10;
  for (const auto& [claims, first, end] :
       std::vector<std::tuple<std::string, int, int>>{{R"({"nbf":1000,"exp":2000})", 990, 2'010},
                                                      {R"({"iat":1000,"exp":2000})", 990, 2'010},
                                                      {R"({"nbf":1000,"iat":1500,"exp":2000})", 1'490, 2'010},
                                                      {R"({"nbf":1500,"iat":1000})", 1'490, 1'710},
                                                      {R"({"iat":1000,"exp":null})", 990, 1'210},
                                                      {R"({"exp":2000.5})", 1'690, 2'010}}) {
    EXPECT_EQ(VerdictOnClaims(config, claims, first - 1), "the token is not valid yet (nbf)") << claims;
    EXPECT_EQ(VerdictOnClaims(config, claims, first), "ok") << claims;
    EXPECT_EQ(VerdictOnClaims(config, claims, end - 1), "ok") << claims;
    EXPECT_EQ(VerdictOnClaims(config, claims, end), "the token is expired (exp)") << claims;
  }
}

TEST(ConsulClaimsTest, DiscoveryRequiresItsIssuerAndAnExpiryButAllowsAnyAudience) {
  JwtConfig config;
  EXPECT_EQ(VerdictOnClaims(config, R"({"iat":1000,"exp":1001,"aud":[]})"), "ok");
  EXPECT_EQ(VerdictOnClaims(config, R"({"iat":1000,"exp":1001,"aud":"a"})"),
            "audience claim found in JWT but no audiences are bound");
  config.keys.discovery_url = "issuer";
  EXPECT_EQ(VerdictOnClaims(config, R"({"iat":1000,"exp":1001,"iss":"issuer","aud":"a"})"), "ok");
  EXPECT_EQ(VerdictOnClaims(config, R"({"iat":1000,"exp":1001,"iss":"other"})"), "invalid issuer claim (iss)");
  EXPECT_EQ(VerdictOnClaims(config, R"({"iat":1000,"exp":1001})"), "invalid issuer claim (iss)");
  EXPECT_EQ(VerdictOnClaims(config, R"({"iat":1000,"iss":"issuer"})"), "the token has no expiration time (exp)");
}

TEST(ConsulClaimsTest, MappingsSelectClaimsByNameOrPointerAndSkipAbsentOnes) {
  JwtConfig config;
  for (const char* path : {"id", "ID", "ratio", "power", "yes", "no", "null", "a/b", "/a~1b", "/m~0n", "/list/0",
                           "/list/1", "/list/2/k", "/list/3", "/list/x", "/absent/k"})
    config.value_mappings.push_back({path, path});
  config.list_mappings = {{"groups", "many"}, {"a/b", "one"}, {"absent", "none"}};
  const Result<LoginIdentity> identity = IdentityOfClaims(
      config,
      R"({"iat":1000,"exp":1001,"id":9007199254740993,"ratio":2.75,"power":1E3,"yes":true,"no":false,"null":null,
                  "a\/b":"slash","m~n":"tilde","list":["first",null,{"k":"deep"}],"groups":["g","",7]})",
      1'000);
  ASSERT_TRUE(identity.ok());
  const std::map<std::string, std::string> values{
      {"id", "9007199254740993"}, {"ratio", "2"},     {"power", "1000"},  {"yes", "true"},      {"no", "false"},
      {"a/b", "slash"},           {"/a~1b", "slash"}, {"/m~0n", "tilde"}, {"/list/0", "first"}, {"/list/2/k", "deep"}};
  EXPECT_EQ(identity->values, values);
  EXPECT_EQ(identity->lists, (std::map<std::string, Strings>{{"many", {"g", "7"}}, {"one", {"slash"}}}));
}

TEST(ConsulClaimsTest, MappedClaimsAbove256KiBAreRefused) {
  JwtConfig config;
  config.value_mappings = config.list_mappings = {{"c", "c"}};
  const auto with_claim_bytes = [](std::size_t bytes) {
    return R"({"iat":1000,"exp":1001,"c":")" + std::string(bytes - 2, 'x') + "\"}";
  };
  EXPECT_EQ(VerdictOnClaims(config, with_claim_bytes(128 << 10)), "ok");
  EXPECT_EQ(VerdictOnClaims(config, with_claim_bytes((128 << 10) + 1)), "the mapped claims have more than 256 KiB");
}

TEST(ConsulClaimsTest, TokenNeedsATimeTheBoundIssuerAndOneBoundAudience) {
  JwtConfig config;
  config.issuer = "i";
  config.audiences = {"a", "b"};
  for (const auto& [claims, verdict] :
       Pairs{{R"({"nbf":1000,"exp":1001,"iss":"i","aud":"a"})", "ok"},
             {R"({"exp":1e300,"iat":-1e300,"iss":"i","aud":["x","b"]})", "ok"},
             {R"({"iss":"i","aud":"a"})", "no issue time, notbefore, or expiration time encoded in token"},
             {R"({"iat":1000,"exp":1001,"iss":"x","aud":"a"})", "invalid issuer claim (iss)"},
             {R"({"iat":1000,"exp":1001,"iss":"i","aud":["x"]})", "aud claim does not match any bound audience"},
             {R"({"iat":1000,"exp":1001,"iss":"i"})", "aud claim does not match any bound audience"}})
    EXPECT_EQ(VerdictOnClaims(config, claims), verdict) << claims;
}

TEST(ConsulClaimsTest, PointerStepMayBeEmptyOrEndWithAnEscapeOrATilde) {
  JwtConfig config;
  config.value_mappings = {{"/a~1", "slash"}, {"/a~", "tilde"}, {"//k", "empty"}};
  const auto identity = IdentityOfClaims(config, R"({"iat":1000,"exp":1001,"a/":1,"a~":2,"":{"k":3}})", 1'000);
  ASSERT_TRUE(identity.ok());
  EXPECT_EQ(identity->values, (std::map<std::string, std::string>{{"slash", "1"}, {"tilde", "2"}, {"empty", "3"}}));
}

}  // namespace
}  // namespace quorate::frontend::consul
