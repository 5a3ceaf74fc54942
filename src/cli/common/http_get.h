// One GET of a member's client port, plain or with TLS, for what is not part of etcd's API. Thread rule: blocks the
// caller.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "client/etcd_client.h"

namespace quorate::cli {

// Headers and body as they came, nothing when there was no answer within five seconds.
std::optional<std::string> HttpGet(const client::Endpoint& endpoint, const std::string& path);
// The same with a reason, UNAUTHENTICATED where TLS fails.
Result<std::string> HttpGet(const client::Endpoint& endpoint, const std::string& path, double seconds);
// The same of any request, after which the server closes.
Result<std::string> HttpAsk(const client::Endpoint& endpoint, const std::string& request, double seconds = 5);
// The body of such an answer, without surrounding white space.
std::string_view HttpBody(std::string_view answer);

// Whether something listens there; nothing is sent.
Status Knock(const client::Endpoint& endpoint, double seconds);

}  // namespace quorate::cli
