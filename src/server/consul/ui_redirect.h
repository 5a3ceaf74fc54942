// Consul's users expect a web interface at /ui/ on Consul's port. This filter redirects them to the console.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "coord/space/types.h"
#include "net/http/http_filter.h"
#include "node/config/config.h"

namespace quorate::server::consul {

// `space_ports` returns the ports of `space` in the space table, and is null for `default`. It is called on the
// listener's thread. `config` must outlive the filter.
net::HttpFilter UiRedirectFilter(const ServeConfig& config, std::string space,
                                 std::function<std::vector<coord::SpacePort>()> space_ports);

}  // namespace quorate::server::consul
