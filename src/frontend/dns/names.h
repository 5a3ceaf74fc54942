// What a name asks for: the grammar of Consul's domain and of reverse names (docs/guide/discovery.md).
//
// Called by zone.cc. Thread rule: plain functions.
#pragma once

#include <string>
#include <string_view>

#include "frontend/dns/settings.h"
#include "net/ip_address.h"

namespace quorate::frontend::dns {

struct ParsedName {
  enum class Kind {
    kOutOfZone,  // in none of our domains
    kNonexistent,
    kApex,
    kEmptyNonTerminal,  // has names below it and no records. Resolvers ask for these on their way down (RFC 9156)
    kNameServer,
    kService,
    kNode,
    kQuery,
    kAddress,
    kReverse,
  };
  Kind kind = Kind::kOutOfZone;
  std::string name = {}, tag = {};
  net::IpAddress address = {};
  std::string domain = {};  // that names in the answer end with
};

// `name` as it is sent; it and `datacenter` in lower case.
ParsedName ParseName(std::string_view name, const Settings& settings, std::string_view datacenter);

std::string AddressLabel(const net::IpAddress& address);  // that stands before "addr"

}  // namespace quorate::frontend::dns
