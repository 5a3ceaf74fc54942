// EnsembleSettings: what ZooKeeper's keys say about the servers, and which keys of a zoo.cfg nobody has read.
//
// Part of Settings. Plain values, no thread rule.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "node/config/zookeeper/server_lines.h"

namespace quorate::server::zookeeper {

inline constexpr char kCommandLineOrigin[] = "--zookeeper";

struct EnsembleSettings {
  std::optional<ServerId> myid;
  ServerLines servers;  // as the file has them; the member table says who they are now
  std::uint64_t peer_port_offset = 0;
  bool reconfig_enabled = false;
  bool standalone_enabled = true;
  std::string ignored_keys;  // keys, for the log

  // Where that server meets the other members. Port 0: there is none so high.
  env::HostPort PeerAddress(const ServerLine& line) const;
};

EnsembleSettings ReadEnsemble(Properties& properties);
// Last: takes what is left of the files, and refuses a protection that would silently be missing.
void IgnoreUnusedKeys(Properties& properties, EnsembleSettings* settings);

}  // namespace quorate::server::zookeeper
