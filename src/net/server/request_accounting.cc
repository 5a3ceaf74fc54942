#include "net/server/request_accounting.h"

#include <algorithm>
#include <array>
#include <string_view>

namespace quorate::net {

[[gnu::flatten]] void DescribeHttpRequest(const HttpRequest& http, requests::Request* request) {
  // Any other path could hold a secret, so only the frontend that knows its route describes it.
  static constexpr auto kPages =
      std::to_array<std::string_view>({"/health", "/livez", "/readyz", "/version", "/metrics", "/vitals",
                                       "/status.json", "/console", "/commands", "/"});
  if (!request->active()) return;
  const std::string_view first_segment = std::string_view(http.target).substr(0, http.target.find_first_of("/?", 1));
  if (const auto* page = std::ranges::find(kPages, first_segment); page != kPages.end()) request->operation = *page;
  request->AddInput(http.target.size() + http.body.size());
  if (const std::string* trace = FindHeader(http.headers, "traceparent")) request->SetTraceParent(*trace);
  if (const std::string* agent = FindHeader(http.headers, "user-agent"))
    request->client().user_agent.assign(*agent, 0, requests::kKeyBytesMax);
}

StatusCode OutcomeOfHttpStatus(int status) {
  if (status < 400) return StatusCode::kOk;
  if (status == 401 || status == 403) return StatusCode::kPermissionDenied;
  if (status == 404) return StatusCode::kNotFound;
  return status < 500 ? StatusCode::kInvalidArgument : StatusCode::kUnavailable;
}

}  // namespace quorate::net
