// EnsembleSettings holds ZooKeeper's keys about the servers of the ensemble, and lists the keys of zoo.cfg that were
// ignored. It is a plain value, and part of zookeeper::Settings.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "node/config/zookeeper/server_lines.h"
#include "node/process/ignored_setting.h"

namespace quorate::server::zookeeper {

inline constexpr char kCommandLineOrigin[] = "--zookeeper";
// A dynamicConfigFile that the server wrote begins with one of these lines.
inline constexpr char kRewrittenComment[] = "# Quorate wrote the current members into this file.";
inline constexpr char kRemovedServerComment[] = "# This server was removed, so its line has no role.";

struct EnsembleSettings {
  std::optional<ServerId> myid;
  ServerLines servers;  // As configured. The member table has the current membership.
  std::uint64_t peer_port_offset = 0;
  bool defines_members = false;  // True if there is a zoo.cfg, and --initial-cluster does not override its lines.
  bool reconfig_enabled = false;
  bool standalone_enabled = true;
  std::string dynamic_file;                      // Set if the server keeps its dynamicConfigFile up to date.
  bool rewritten = false;                        // That file begins with either comment.
  bool removed = false;                          // That file begins with kRemovedServerComment.
  std::string ignored_keys;                      // Comma-separated, for the log.
  std::vector<IgnoredSetting> ignored_settings;  // Those of them that matter.

  // Returns the server's quorum address plus `peer_port_offset`. The port is 0 if the sum exceeds 65535.
  env::HostPort PeerAddress(const ServerLine& line) const;
};

EnsembleSettings ReadEnsemble(Properties& properties);
// Consumes the keys of the files that no other reader consumed, so it must be called last. Rejects a key that requests
// an unsupported protection, which would otherwise be silently missing.
void IgnoreUnusedKeys(Properties& properties, EnsembleSettings* settings);

}  // namespace quorate::server::zookeeper
