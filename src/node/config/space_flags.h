// Parses the flags that route clients to spaces: listen addresses of the form ADDRESS=SPACE, and --space-domain. The
// functions may be called from any thread.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "node/config/config.h"

namespace quorate::server {

// Splits "ADDRESS=SPACE" into its two parts. The second part is empty if `item` names no space.
std::pair<std::string_view, std::string_view> SplitAddressAndSpace(std::string_view item);
// Returns the comma-separated `list` without the items that name a space.
std::string DropSpaceAddresses(std::string_view list);
// Parses --space-domain. REQUIRES: `advertise_etcd` and `etcd_tls` of `config` are set.
Status SetSpaceDomains(const ServeFlags& flags, ServeConfig* config);
// Returns the space that the TLS server name `host` selects, which is its first label. Returns nullopt unless `host` is
// a subdomain of one of `domains` and is not itself in `domains`.
std::optional<std::string> SpaceOfHost(std::string_view host, const std::vector<std::string>& domains);

}  // namespace quorate::server
