// What the flags say of spaces: addresses that end in =SPACE, and --space-domain.
//
// Used by Validate. Plain functions, no thread rule.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "node/config/config.h"

namespace quorate::server {

// Of "ADDRESS=SPACE"; the space is empty where none is named.
std::pair<std::string_view, std::string_view> SplitAddressAndSpace(std::string_view item);
std::string DropSpaceAddresses(std::string_view list);  // the items that name none
// REQUIRES the addresses and the TLS of `config`.
Status SetSpaceDomains(const ServeFlags& flags, ServeConfig* config);
// What a server name of TLS chooses: its first label, if it lies below one of `domains` and is none of them.
std::optional<std::string> SpaceOfHost(std::string_view host, const std::vector<std::string>& domains);

}  // namespace quorate::server
