// AdminSettings says which four-letter words are allowed, and where ZooKeeper's AdminServer commands and metrics are
// served. It is a plain value, and part of zookeeper::Settings.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "env/posix/host_port.h"
#include "node/config/zookeeper/properties.h"

namespace quorate::server::zookeeper {

struct AdminSettings {
  struct HttpAddress {
    env::HostPort endpoint;         // Port 0 means closed.
    bool port_is_explicit = false;  // A default port may be taken by another node on the same machine.
  };

  std::set<std::string, std::less<>> whitelist{"srvr"};  // "*" allows all words.
  HttpAddress admin_server, metrics;
  std::string command_url;
  std::string secure_port, init_limit, sync_limit;  // Kept verbatim, because `conf` prints them.
};

// `listen` holds the addresses of the client port. The first one provides the default host.
AdminSettings ReadAdminSettings(Properties& properties, const std::vector<env::HostPort>& listen);

}  // namespace quorate::server::zookeeper
