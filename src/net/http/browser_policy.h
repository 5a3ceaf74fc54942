// BrowserPolicy keeps other web sites from using a server through a visitor's browser. Every listener has one. It
// applies to the requests that have an Origin or a Sec-Fetch-Site header, and to no others.
//
// - A page of another origin cannot call the server, unless its origin is allowed. It can still link to the server.
// - A site that points its own DNS name at the server has a matching Origin. So without TLS, Host must be an IP
//   address, or a name that the configuration gives to the server. With TLS, the browser checks the name.
//
// It is a plain value, and may be used from any thread.
#pragma once

#include <optional>
#include <set>
#include <string>

#include "net/http/http_filter.h"

namespace quorate::net {

struct BrowserPolicy {
  std::set<std::string> host_names = {};  // In lower case. `localhost` needs no entry.
  std::set<std::string> origins = {};     // "*" allows all.

  // Applies `filter`, which may be null, and replaces its refusal if this policy refuses the request.
  HttpFilterResult Filter(const HttpFilter& filter, const HttpRequest& request, bool encrypted) const;
  // Applies the two rules to any request, and makes no exception for `origins`. Returns the refusal, if there is one.
  std::optional<HttpResponse> CheckSameOrigin(const HttpRequest& request, bool encrypted) const;
};

}  // namespace quorate::net
