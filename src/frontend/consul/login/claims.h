// Functions that validate the claims of a token whose signature is good, and map them to the values that binding rules
// see. They may be called on any thread.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "frontend/consul/login/jwt_config.h"

namespace quorate::frontend::consul {

// The claims that the auth method maps, by their mapped names. A claim that the token lacks is absent.
struct LoginIdentity {
  std::map<std::string, std::string> values;
  std::map<std::string, Strings> lists;
};

// Checks the times, the issuer and the audience. Fails with PERMISSION_DENIED.
Result<LoginIdentity> IdentityOfClaims(const JwtConfig& config, std::string_view claims_json, std::int64_t now_seconds);

}  // namespace quorate::frontend::consul
