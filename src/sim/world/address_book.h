// AddressBook decides which peers a simulated member dials and accepts, based on the member table, and keeps the member
// list of its data directory up to date. It drives members::PeerTable as a real node does.
//
// There is one AddressBook per incarnation, in runs that set Scenario::by_table. Not thread-safe.
#pragma once

#include <cstdint>
#include <string>

#include "env/executor.h"
#include "host/group_host.h"
#include "host/membership/peer_table.h"
#include "sim/world/network.h"

namespace quorate::sim {

// Returns the member's peer URL after `moves` address changes, as used in the member table and on the simulated
// network.
std::string SimAddress(ReplicaId member, std::uint64_t moves);

class AddressBook {
 public:
  // `stored_members` is the member list in the data directory. It is updated in place and must outlive this object.
  AddressBook(ReplicaId self, members::MemberList* stored_members, host::GroupHost& host, env::Executor& executor,
              Network& network);

  void OnApplied() { peers_.OnApplied(); }
  void Tick();  // Call about every 100 ms.

  // Returns the member list for a joining node, or an empty list if this member is not caught up.
  members::MemberList CurrentMembers() const;

 private:
  const ReplicaId self_;
  members::MemberList& stored_members_;
  host::GroupHost& host_;
  Network& network_;
  members::PeerTable peers_;
};

}  // namespace quorate::sim
