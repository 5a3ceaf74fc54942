// JwtConfig is the parsed configuration of an auth method of type "jwt". It is a plain value, which any thread may use.
#pragma once

#include <cstdint>
#include <string>

#include "frontend/consul/input.h"
#include "frontend/consul/login/signature_verifier.h"

namespace quorate::frontend::consul {

inline constexpr char kJwtMethodType[] = "jwt";
inline constexpr std::string_view kSigningAlgorithms[] = {"RS256", "RS384", "RS512", "PS256", "PS384",
                                                          "PS512", "ES256", "ES384", "ES512", "EdDSA"};

struct JwtConfig {
  KeySource keys;
  std::string issuer;
  Strings audiences;
  // Each pair maps a claim's name, or a JSON pointer to a claim, to the name that binding rules use.
  Pairs value_mappings, list_mappings;
  // A token without "exp" expires this long after its start. One without "nbf" and "iat" starts this long before it
  // expires.
  std::int64_t expiration_leeway_seconds = 0, not_before_leeway_seconds = 0;
  std::int64_t clock_skew_seconds = 0;
};

// Records its errors in the value's Input, and leaves unknown fields unread.
JwtConfig ReadJwtConfig(Value json);
// Parses AuthMethod::config. Unknown fields are ignored, because an import may have stored some.
Result<JwtConfig> JwtConfigOf(const AuthMethod& method);

}  // namespace quorate::frontend::consul
