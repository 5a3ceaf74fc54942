// Functions that complete a DNS response which ends in a CNAME to another domain, because stub resolvers do not follow
// such a record themselves. They accept malformed messages, and may be called on any thread.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "frontend/dns/message.h"

namespace quorate::cli::consul {

// If `query` asks for addresses and the last answer of a server's `response` is a CNAME, returns the query for its
// target.
std::optional<std::string> MakeQueryForAlias(const frontend::dns::Query& query, std::string_view response);

// Returns `response` with as many of the addresses in `resolved` as fit in `bytes_max`. They are listed under the name
// of the CNAME's target. REQUIRES that MakeQueryForAlias has returned a query for `response`.
std::string AddAliasAddresses(std::string response, std::string_view resolved, std::size_t bytes_max);

}  // namespace quorate::cli::consul
