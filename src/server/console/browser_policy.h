// BrowserPolicy keeps other web sites from using the console through a visitor's browser.
//
// - A page of another origin cannot call the console: a request whose Origin header differs from its Host is refused,
//   and no response has CORS headers.
// - A site that points its own DNS name at this server has a matching Origin. So without TLS, Host must be an IP
//   address, or a name that the configuration gives to this node. With TLS, the browser checks the name.
// - Responses forbid framing, and allow scripts only from this server.
//
// It holds copies of its settings, and may be used from any thread.
#pragma once

#include <optional>
#include <set>
#include <string>

#include "net/http/http_server.h"
#include "node/config/config.h"

namespace quorate::server::console {

class BrowserPolicy {
 public:
  explicit BrowserPolicy(const ServeConfig& config);

  // Returns the response that refuses `request`, if there is a reason to.
  std::optional<net::HttpResponse> Check(const net::HttpRequest& request, bool encrypted) const;
  // Removes the CORS headers, and adds the security headers.
  static void EditHeaders(net::HttpHeaders* headers);

 private:
  std::set<std::string> host_names_;
};

}  // namespace quorate::server::console
