// Tells a person's browser from other HTTP clients. Any thread.
#pragma once

#include <string>

#include "net/http/http_server.h"

namespace quorate::net {

// Programs that request `/` do not ask for HTML.
inline bool IsBrowserAtRoot(const HttpRequest& request) {
  if (request.target != "/" || request.method != "GET") return false;
  const std::string* accept = FindHeader(request.headers, "accept");
  return accept != nullptr && accept->starts_with("text/html");
}

}  // namespace quorate::net
