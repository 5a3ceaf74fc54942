// EtcdUrls: the lists of URLs in etcd's flags, by its rules and in its words when they are broken.
//
// Thread rule: pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "env/posix/host_port.h"

namespace quorate::cli {

struct EtcdUrl {
  std::string text;       // as etcd lists it
  env::HostPort address;  // a socket file has no port
  bool tls = false;       // https, unixs
  bool is_socket() const { return address.port == 0 && address.host.starts_with(env::kSocketFileScheme); }
  bool is_wildcard() const { return address.host == "0.0.0.0" || address.host == "::"; }
  friend bool operator==(const EtcdUrl&, const EtcdUrl&) = default;
};

// Sorted, each once, as etcd has them; of an empty list none.
Result<std::vector<EtcdUrl>> ParseEtcdUrls(std::string_view list);
// INVALID_ARGUMENT: not an address that a port can be opened on.
Status CheckBindUrls(const std::vector<EtcdUrl>& urls);
std::string JoinUrls(const std::vector<EtcdUrl>& urls);

// The address by which other machines reach this one, of the interface with the default route; empty: there is none.
std::string DefaultHost();

}  // namespace quorate::cli
