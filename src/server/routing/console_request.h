// ConsoleRequest is an HTTP request below /console. A SpaceRouter passes it from any thread to the main thread, where
// the console (server/console/console.h) answers it.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "net/http/http_server.h"

namespace quorate::server {

struct ConsoleRequest {
  net::HttpRequest http;
  std::string peer;
  std::optional<std::string> bound_space;  // Set if the port or the TLS server name selects a space.
};

using ConsoleHandler = std::function<void(ConsoleRequest request, std::function<void(net::HttpResponse)> done)>;

inline bool IsConsolePath(std::string_view target) {
  return target.starts_with("/console/") || target == "/console";
}

}  // namespace quorate::server
