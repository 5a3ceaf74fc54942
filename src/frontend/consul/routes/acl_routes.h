// The parts of acl_routes.cc that the handlers for auth methods and logins share. They run on the main thread.
#pragma once

#include <cstdint>

#include "frontend/consul/call.h"

namespace quorate::frontend::consul {

inline constexpr std::uint64_t kTokenTtlMinNs = 60 * kSecond, kTokenTtlMaxNs = 86'400 * kSecond;

// Gives a new token its ids and times, stores it, and responds with it. A `ttl_ns` of zero means no expiry.
Status CreateToken(Call& call, std::uint64_t ttl_ns, Token token);
// Writes nothing if the variables are absent.
void WriteTemplateVariables(Output& out, Output::Name name, const TemplateVariables& variables);

}  // namespace quorate::frontend::consul
