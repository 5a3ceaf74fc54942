// PeerUrlUpdater updates this member's peer URL in the member table when the node starts with a different
// --advertise-peer. The node dials its peers, so they do not need to know the new address in advance. If the peers have
// moved too, --initial-cluster supplies their new addresses. It runs on the main thread.
//
// Once the table has held the address during this incarnation, nothing more is proposed. A running node therefore does
// not undo a later `quorate member update`.
#pragma once

#include <map>

#include "base/lifetime_guard.h"
#include "host/group_host.h"
#include "node/config/config.h"

namespace quorate::server {

// Returns the addresses in --initial-cluster that differ from those in the data directory, by member id.
std::map<ReplicaId, HostPort> AlternatePeerAddresses(const ServeConfig& config);

class PeerUrlUpdater {
 public:
  PeerUrlUpdater(const ServeConfig& config, host::GroupHost& host)
      : config_(config), host_(host), done_(!config.advertise_peer_explicit) {}

  void Tick();  // Call about every 100 ms.

 private:
  const ServeConfig& config_;
  host::GroupHost& host_;
  bool done_;
  bool proposing_ = false;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::server
