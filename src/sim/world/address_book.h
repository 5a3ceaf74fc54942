// PeerBook: whom a simulated member that follows the member table dials and lets in, and what its data directory says
// of the others: what server/node does with the same members::PeerTable.
//
// Owned by Member, for one of its lives, in runs whose members the table rules (Scenario::by_table). Thread rule: one
// thread.
#pragma once

#include <cstdint>
#include <string>

#include "env/executor.h"
#include "host/group_host.h"
#include "host/membership/peer_table.h"
#include "sim/world/network.h"

namespace quorate::sim {

// Where a member is reached, in the table and on the simulated network.
std::string SimAddress(ReplicaId member, std::uint64_t moves);

class AddressBook {
 public:
  // `told`: the members as the data directory has them; kept up to date in place.
  AddressBook(ReplicaId self, members::MemberList* stored_members, host::GroupHost& host, env::Executor& executor,
              Network& network);

  void OnApplied() { peers_.OnApplied(); }
  void Tick();  // about every 100 ms

  // Who the members are now, for a newcomer that asks; empty: this one cannot say.
  members::MemberList CurrentMembers() const;

 private:
  const ReplicaId self_;
  members::MemberList& stored_members_;
  host::GroupHost& host_;
  Network& network_;
  members::PeerTable peers_;
};

}  // namespace quorate::sim
