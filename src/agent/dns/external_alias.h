// Functions that complete a DNS response whose CNAME or SRV records point to other domains, because stub resolvers do
// not follow a CNAME themselves. They accept malformed messages, and may be called on any thread.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "frontend/dns/message.h"
#include "frontend/dns/settings.h"

namespace quorate::cli::consul {

// A name outside Consul's domains whose addresses a response lacks.
struct ExternalTarget {
  std::size_t offset = 0;  // Of the name in the response.
  bool is_alias = false;   // If true, its addresses are answers. Otherwise they are additional records.
  std::string query;       // Requests the addresses from a recursor.
};

// `response` is a server's response to `query`. Returns the target of its last CNAME record if `query` asks for
// addresses, and the distinct targets of its SRV records.
std::vector<ExternalTarget> FindExternalTargets(const frontend::dns::Query& query, std::string_view response,
                                                const frontend::dns::Settings& settings);

// Adds as many of the addresses in `resolved` as fit in `bytes_max`, under the name of the target. REQUIRES that
// FindExternalTargets has returned `target` for `response`. The other targets of the response stay valid.
void AddTargetAddresses(const ExternalTarget& target, std::string_view resolved, std::size_t bytes_max,
                        std::string* response);

}  // namespace quorate::cli::consul
