#include "frontend/consul/login/jwt_config.h"

#include <algorithm>
#include <array>
#include <set>

#include "coord/consul/operations.h"
#include "frontend/consul/text_util.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::size_t kPublicKeysMax = 64, kClaimMappingsMax = 128;

// Consul accepts a single string in place of a list.
Strings ReadStringOrList(Value json) {
  return json.kind() == json::Kind::kString ? Strings{json.Text()} : json.List();
}

// Zero selects the default, and a negative duration means no leeway.
std::int64_t ReadLeewaySeconds(Value json, std::int64_t default_seconds) {
  const std::uint64_t ns = json.Duration();
  if (json.raw().find('-') < 2) return 0;
  return ns == 0 ? default_seconds : static_cast<std::int64_t>(ns / kSecond);
}

Pairs ReadClaimMappings(Value config, const char* name) {
  Pairs mappings = config[name].Map();
  if (mappings.size() > kClaimMappingsMax) config.Fail(std::string(name) + " has more than 128 entries");
  std::set<std::string_view> targets;
  for (const Pair& mapping : mappings) {
    if (!targets.insert(mapping.value).second)
      config.Fail(std::string(name) + " contains multiple mappings for key " + Quote(mapping.value));
  }
  return mappings;
}

KeySource ReadKeySource(Value json) {
  KeySource keys{.public_keys = ReadStringOrList(json["JWTValidationPubKeys"]),
                 .jwks_url = json["JWKSURL"].Text(),
                 .discovery_url = json["OIDCDiscoveryURL"].Text(),
                 .ca_pem = json["JWKSCACert"].Text(),
                 .algorithms = ReadStringOrList(json["JWTSupportedAlgs"])};
  const std::string discovery_ca_pem = json["OIDCDiscoveryCACert"].Text();
  if (std::ranges::count(std::array{keys.public_keys.empty(), keys.jwks_url.empty(), keys.discovery_url.empty()},
                         false) != 1)
    json.Fail("exactly one of 'JWTValidationPubKeys', 'JWKSURL', or 'OIDCDiscoveryURL' must be set for type \"jwt\"");
  if (!keys.ca_pem.empty() && keys.jwks_url.empty())
    json.Fail("'JWKSCACert' should not be set unless 'JWKSURL' is set");
  if (!discovery_ca_pem.empty() && keys.discovery_url.empty())
    json.Fail("'OIDCDiscoveryCACert' should not be set unless 'OIDCDiscoveryURL' is set");
  if (keys.public_keys.size() > kPublicKeysMax) json.Fail("JWTValidationPubKeys has more than 64 keys");
  for (const std::string& algorithm : keys.algorithms) {
    if (std::ranges::count(kSigningAlgorithms, algorithm) == 0) json.Fail("Invalid supported algorithm: " + algorithm);
  }
  if (keys.discovery_url.empty()) return keys;
  keys.ca_pem = discovery_ca_pem;
  if (keys.algorithms.empty()) keys.algorithms = {"RS256"};
  return keys;
}

}  // namespace

JwtConfig ReadJwtConfig(Value json) {
  json["VerboseOIDCLogging"].Bool();  // Quorate never logs claims.
  return {.keys = ReadKeySource(json),
          .issuer = json["BoundIssuer"].Text(),
          .audiences = ReadStringOrList(json["BoundAudiences"]),
          .value_mappings = ReadClaimMappings(json, "ClaimMappings"),
          .list_mappings = ReadClaimMappings(json, "ListClaimMappings"),
          .expiration_leeway_seconds = ReadLeewaySeconds(json["ExpirationLeeway"], 150),
          .not_before_leeway_seconds = ReadLeewaySeconds(json["NotBeforeLeeway"], 150),
          .clock_skew_seconds = ReadLeewaySeconds(json["ClockSkewLeeway"], 60)};
}

Result<JwtConfig> JwtConfigOf(const AuthMethod& method) {
  if (method.type != kJwtMethodType) return Error("Invalid Auth Method: Type should be one of: [jwt]");
  Input in(method.config);
  JwtConfig config = ReadJwtConfig(in.root());
  if (const Status valid = in.status("Invalid Auth Method: "); !valid.ok()) return Error(valid.message());
  return config;
}

}  // namespace quorate::frontend::consul
