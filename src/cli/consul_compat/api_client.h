// Sends a command's request to an agent. It takes the address, the token and the TLS settings from Consul's flags and
// environment variables. The functions block. Main thread.
#pragma once

#include <string>
#include <vector>

#include "agent/config/go_flags.h"
#include "base/result.h"
#include "net/http/http_server.h"

namespace quorate::cli::consul {

// Returns `flags` followed by the flags that CallConsulApi reads.
std::vector<GoFlag> WithConsulApiFlags(std::vector<GoFlag> flags);

// Returns the body of a 200 response. Any other response is an error with Consul's message, and NOT_FOUND if it is 404.
Result<std::string> CallConsulApi(const GoArguments& arguments, net::HttpRequest request);

}  // namespace quorate::cli::consul
