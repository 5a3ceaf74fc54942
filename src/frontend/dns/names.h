// Functions that parse names in Consul's DNS domain, and reverse names. docs/reference/discovery.md describes the
// grammar. They may be called on any thread.
#pragma once

#include <string>
#include <string_view>

#include "frontend/dns/settings.h"
#include "net/ip_address.h"

namespace quorate::frontend::dns {

struct ParsedName {
  enum class Kind {
    kOutOfZone,  // Outside the configured domains.
    kNonexistent,
    kApex,
    kEmptyNonTerminal,  // Has subdomains but no records. Resolvers query such names first (RFC 9156).
    kNameServer,
    kService,
    kNode,
    kQuery,
    kAddress,
    kReverse,
  };
  Kind kind = Kind::kOutOfZone;
  std::string name = {}, tag = {}, port_name = {};
  bool has_subdomains = false;  // If true, the name exists even if the service does not.
  net::IpAddress address = {};
  std::string domain = {};  // The domain to use for names in the response.
};

// `name` is in wire format. Both `name` and `datacenter` must be in lower case.
ParsedName ParseName(std::string_view name, const Settings& settings, std::string_view datacenter);

std::string AddressLabel(const net::IpAddress& address);  // Returns the hex label that precedes "addr".

}  // namespace quorate::frontend::dns
