// WordsSettings: which four-letter words are answered, and where AdminServer's commands and the metrics are served.
//
// Part of Settings. Plain values, no thread rule.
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
    env::HostPort endpoint;         // port 0: closed
    bool port_is_explicit = false;  // else it is the default, which another member on this machine may have
  };

  std::set<std::string, std::less<>> whitelist{"srvr"};  // "*" is all
  HttpAddress admin_server, metrics;
  std::string command_url;
  std::string secure_port, init_limit, sync_limit;  // as they were given, for `conf` to repeat
};

// `listen`: of the client port.
AdminSettings ReadAdminSettings(Properties& properties, const std::vector<env::HostPort>& listen);

}  // namespace quorate::server::zookeeper
