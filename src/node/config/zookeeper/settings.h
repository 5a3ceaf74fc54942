// Settings: what ZooKeeper's port was asked for, checked. docs/reference/zookeeper.md lists the keys.
//
// Made by server::Validate. Plain values, no thread rule.
#pragma once

#include <cstdint>
#include <vector>

#include "env/posix/host_port.h"
#include "frontend/zookeeper/options.h"
#include "node/config/zookeeper/admin_settings.h"
#include "node/config/zookeeper/auth_settings.h"
#include "node/config/zookeeper/ensemble_settings.h"
#include "node/config/zookeeper/properties.h"

namespace quorate::server::zookeeper {

struct Settings {
  std::vector<env::HostPort> listen;  // in the clear
  bool await_import = false;          // opening.h

  frontend::zookeeper::Options service;
  AuthSettings auth;

  std::uint64_t tick_ms = 2'000;

  std::uint64_t reap_interval_ms = 60'000;

  AdminSettings admin;
  EnsembleSettings ensemble;
};

// INVALID_ARGUMENT names the key, where it stands and what is wrong.
Result<Settings> ReadSettings(std::vector<env::HostPort> listen, Properties properties);

}  // namespace quorate::server::zookeeper
