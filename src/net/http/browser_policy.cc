#include "net/http/browser_policy.h"

#include <utility>

#include "net/http/header_fields.h"
#include "net/http/host_header.h"
#include "net/ip_address.h"

namespace quorate::net {
namespace {

// A page's GET of an image or a script has no Origin.
bool IsEmbeddedByOtherSite(const HttpHeaders& headers) {
  const std::string* site = FindHeader(headers, "sec-fetch-site");
  const std::string* mode = FindHeader(headers, "sec-fetch-mode");
  const bool is_other_site = site != nullptr && *site != "same-origin" && *site != "none";
  return is_other_site && (mode == nullptr || *mode != "navigate");
}

}  // namespace

HttpFilterResult BrowserPolicy::Filter(const HttpFilter& filter, const HttpRequest& request, bool encrypted) const {
  HttpFilterResult result = filter ? filter(request, encrypted) : HttpFilterResult();
  const std::string* origin = FindHeader(request.headers, "origin");
  const bool is_browser = origin != nullptr || FindHeader(request.headers, "sec-fetch-site") != nullptr;
  if (!is_browser || origins.contains("*") || (origin != nullptr && origins.contains(*origin))) return result;

  if (std::optional<HttpResponse> refusal = CheckSameOrigin(request, encrypted)) result.refusal = std::move(refusal);
  return result;
}

std::optional<HttpResponse> BrowserPolicy::CheckSameOrigin(const HttpRequest& request, bool encrypted) const {
  const std::string* header = FindHeader(request.headers, "host");
  const std::string authority = header == nullptr ? "" : LowerCase(*header);
  const std::string host = HostWithoutPort(authority);
  if (!encrypted && host != "localhost" && !host_names.contains(host) && !IpAddress::Parse(host)) {
    return HttpResponse{.status = 421,
                        .body =
                            "this server does not know the host name that the browser has used: add it to "
                            "--host-whitelist, or use an IP address or TLS\n"};
  }

  // A proxy may have ended TLS, so an unencrypted request may come from an https page.
  const std::string* origin = FindHeader(request.headers, "origin");
  const bool is_own = origin == nullptr
                          ? !IsEmbeddedByOtherSite(request.headers)
                          : *origin == "https://" + authority || (!encrypted && *origin == "http://" + authority);
  if (is_own) return std::nullopt;
  return HttpResponse{.status = 403,
                      .body = "this server refuses requests from pages of another origin, unless --cors allows it\n"};
}

}  // namespace quorate::net
