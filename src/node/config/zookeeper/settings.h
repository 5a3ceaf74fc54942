// Settings holds the validated configuration of the ZooKeeper port. It is a plain value that server::Validate()
// creates. docs/reference/zookeeper.md lists the keys.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "env/posix/host_port.h"
#include "frontend/zookeeper/options.h"
#include "node/config/zookeeper/admin_settings.h"
#include "node/config/zookeeper/auth_settings.h"
#include "node/config/zookeeper/ensemble_settings.h"
#include "node/config/zookeeper/properties.h"

namespace quorate::server::zookeeper {

struct Settings {
  std::vector<env::HostPort> listen;     // The plaintext addresses.
  bool await_import = false;             // See server/zookeeper/deferred_binder.h.
  std::vector<std::string> directories;  // The dataDir and dataLogDir of a zoo.cfg.
  bool may_switch_in_place = false;      // There is a dataDir, and awaitImport does not decide about its data.

  frontend::zookeeper::Options service;
  AuthSettings auth;

  std::uint64_t tick_ms = 2'000;
  std::uint64_t sync_limit_ns = 0;  // Becomes replica::GroupOptions::pause_tolerance_ns.

  std::uint64_t reap_interval_ms = 60'000;

  AdminSettings admin;
  EnsembleSettings ensemble;
  std::vector<std::string> warnings;  // One for each setting that does not take effect as it was given.
};

// Returns INVALID_ARGUMENT with the key, its origin and the reason if a key is invalid or unknown.
Result<Settings> ReadSettings(std::vector<env::HostPort> listen, Properties properties);

}  // namespace quorate::server::zookeeper
