// Parses the URL lists in etcd's flags, with etcd's rules and error messages. The functions may run on any thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "env/posix/host_port.h"

namespace quorate::cli {

struct EtcdUrl {
  std::string text;       // The URL as written.
  env::HostPort address;  // A Unix socket has no port.
  bool tls = false;       // True for https and unixs.
  bool is_socket() const { return address.port == 0 && address.host.starts_with(env::kSocketFileScheme); }
  bool is_wildcard() const { return address.host == "0.0.0.0" || address.host == "::"; }
  friend bool operator==(const EtcdUrl&, const EtcdUrl&) = default;
};

// Returns the URLs sorted and without duplicates, as etcd does. An empty list is valid.
Result<std::vector<EtcdUrl>> ParseEtcdUrls(std::string_view list);
// Returns INVALID_ARGUMENT unless each URL names an IP address, localhost or a Unix socket.
Status CheckBindUrls(const std::vector<EtcdUrl>& urls);
std::string JoinUrls(const std::vector<EtcdUrl>& urls);

}  // namespace quorate::cli
