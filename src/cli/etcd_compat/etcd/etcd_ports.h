// EtcdPorts holds the URLs that a member listens on and the URLs that it advertises, as given by etcd's flags. It is a
// plain value.
#pragma once

#include <vector>

#include "base/result.h"
#include "cli/etcd_compat/etcd/etcd_settings.h"
#include "cli/etcd_compat/etcd/etcd_urls.h"

namespace quorate::cli {

struct EtcdPorts {
  std::vector<EtcdUrl> client;  // Includes --listen-client-http-urls.
  std::vector<EtcdUrl> metrics;
  std::vector<EtcdUrl> peer;
  std::vector<EtcdUrl> advertised_client;
  std::vector<EtcdUrl> advertised_peer;
};

// Returns INVALID_ARGUMENT for bad URLs, with etcd's message where it has one.
Result<EtcdPorts> ReadEtcdPorts(const EtcdSettings& settings);

// Returns the URLs of `ports.peer`, ordered by how widely they can be reached: wildcards first, and loopback last.
std::vector<EtcdUrl> PeerUrlsByReach(const EtcdPorts& ports);

}  // namespace quorate::cli
