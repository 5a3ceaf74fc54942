// Helpers that fill a PeerTable directly, for tests without a router.
#pragma once

#include <cstdint>
#include <set>

#include "host/peers/peer_table.h"

namespace quorate::host {

// Makes `member` a linked peer whose frames keep arriving. It has not reported its reach.
inline void ConnectPeer(PeerTable& table, ReplicaId member) {
  const NodeId node = NodeIdOf(member);
  table.RowOf(node) = {.node = node, .link = LinkId(1), .heard_tick = table.tick(), .heard_mark = UINT64_MAX};
}

inline void DisconnectPeer(PeerTable& table, ReplicaId member) {
  table.RowOf(NodeIdOf(member)) = {NodeIdOf(member)};
}

// Returns the table of `self` with the connected peers `members`.
inline PeerTable TableWithPeers(ReplicaId self, const std::set<ReplicaId>& members) {
  PeerTable table(self, replica::GroupOptions());
  for (const ReplicaId member : members) ConnectPeer(table, member);
  return table;
}

}  // namespace quorate::host
