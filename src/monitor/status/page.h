// The status page: monitor/status/page.html, put into the program by the build. It asks /status.json every second, and
// the JSON gateway for keys and leases.
#pragma once

#include <string_view>

namespace quorate::server {

extern const std::string_view kStatusPage;

}  // namespace quorate::server
