// Relocation: a member that starts with another --advertise-peer tells the member table. It dials the others itself, so
// it needs nobody to know its new address first; where they have moved too, --initial-cluster says where to look.
//
// Made by Node, ticked by Housekeeping. Thread rule: the reactor's thread. Invariant: once the table had the address in
// this life, nothing more is proposed, so `quorate member update` is not undone while the member runs.
#pragma once

#include <map>
#include <memory>

#include "host/group_host.h"
#include "node/config/config.h"

namespace quorate::server {

// Of the members whom --initial-cluster has elsewhere than the data directory.
std::map<ReplicaId, HostPort> AlternatePeerAddresses(const ServeConfig& config);

class PeerUrlUpdater {
 public:
  PeerUrlUpdater(const ServeConfig& config, host::GroupHost& host)
      : config_(config), host_(host), done_(!config.advertise_peer_explicit) {}

  void Tick();  // about every 100 ms

 private:
  const ServeConfig& config_;
  host::GroupHost& host_;
  bool done_;
  bool proposing_ = false;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::server
