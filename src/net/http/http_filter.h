// HttpFilter inspects each plain HTTP request of a listener before the listener's HttpService sees it. It covers
// HTTP/1.1, HTTP/2 and websocket handshakes. gRPC calls do not pass through it.
//
// Listeners that share a port share the filter, so it must be callable from any thread.
#pragma once

#include <functional>
#include <optional>

#include "net/http/http_server.h"

namespace quorate::net {

using HttpHeaderEdit = std::function<void(HttpHeaders*)>;

struct HttpFilterResult {
  std::optional<HttpResponse> refusal = std::nullopt;  // If set, it is the response, and the service is not called.
  HttpHeaderEdit edit_headers = nullptr;               // If set, it is applied to the headers of the response.
};

// `encrypted` is true if the connection uses TLS.
using HttpFilter = std::function<HttpFilterResult(const HttpRequest& request, bool encrypted)>;

}  // namespace quorate::net
