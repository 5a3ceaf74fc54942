// One GET of a member's client port, plain or with TLS, for what is not part of etcd's API. Thread rule: blocks the
// caller.
#pragma once

#include <optional>
#include <string>

#include "client/etcd_client.h"

namespace quorate::cli {

// Headers and body as they came, nothing when there was no answer within five seconds.
std::optional<std::string> HttpGet(const client::Endpoint& endpoint, const std::string& path);
// The same of any request, after which the server closes; or why there is no answer.
Result<std::string> HttpAsk(const client::Endpoint& endpoint, const std::string& request);

}  // namespace quorate::cli
