// Sends a command's request to an agent. It takes the address, the token and the TLS settings from Consul's flags and
// environment variables. The functions block. Main thread.
#pragma once

#include <string>
#include <vector>

#include "agent/config/go_flags.h"
#include "base/result.h"
#include "coord/consul/records.h"
#include "net/client/http_client.h"

namespace quorate::cli::consul {

// Returns `flags` followed by the flags that CallConsulApi reads.
std::vector<GoFlag> WithConsulApiFlags(std::vector<GoFlag> flags);
// Also adds -datacenter and -stale, which ConsulApiTarget reads.
std::vector<GoFlag> WithConsulServerFlags(std::vector<GoFlag> flags);

// The order of precedence is -token, -token-file, CONSUL_HTTP_TOKEN_FILE, CONSUL_HTTP_TOKEN.
Result<std::string> ConsulApiToken(const GoArguments& arguments);

// Returns the target for `path`, which is relative to /v1/, with `parameters` and those that the flags stand for.
std::string ConsulApiTarget(const GoArguments& arguments, const std::string& path,
                            coord::consul::Pairs parameters = {});

// Returns the body of a 200 response. Any other response is an error with Consul's message, and NOT_FOUND if it is 404.
Result<std::string> CallConsulApi(const GoArguments& arguments, net::HttpRequest request,
                                  net::HttpStreams streams = {});

}  // namespace quorate::cli::consul
