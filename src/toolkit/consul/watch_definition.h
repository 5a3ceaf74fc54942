// Parses one entry of `watches` in the configuration of a Consul agent. Any thread.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"
#include "coord/consul/records.h"

namespace quorate::cli::consul {

struct WatchDefinition {
  std::string place;  // The file and line.
  std::string type, token;
  std::string query;               // Relative to /v1/. Ends with '?' or '&'.
  coord::consul::Strings command;  // Empty if the handler is `http`.
  coord::consul::CheckDefinition http;
};

Result<WatchDefinition> ParseWatch(std::string_view json);

}  // namespace quorate::cli::consul
