// PeerTable: keeps a member's links, and what its data directory says of the others, at what the member table says.
//
// Made by server/ and sim/, told after applying. Thread rule: the group's executor thread; works in a task of its own,
// because neither may be done inside a callback of the transport.
//
// While the table is not of the present (present.h) it stays with whom it was told last: a newcomer reads in the log of
// members that are long gone, and must not part for them with those who teach it. A removed member stays a peer while
// it still takes part in consensus, so that it hears of its removal; then its calls are answered with "removed".
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "coord/machine.h"
#include "env/executor.h"
#include "host/membership/catch_up_state.h"
#include "replica/group.h"

namespace quorate::members {

using MemberList = std::vector<coord::MemberInfo>;  // ascending by id

class PeerTable {
 public:
  struct Sinks {
    std::function<Status(const MemberList& peers, const std::vector<ReplicaId>& removed)> transport;
    std::function<Status(const MemberList& members)> file;
  };
  // `told`: who the members are, this one too, as the data directory has it; they count while the table does not say.
  PeerTable(ReplicaId self, MemberList startup_members, const replica::Group& group, const coord::Machine& machine,
            const CatchUpState& catch_up_state, env::Executor& executor, Sinks sinks);

  void OnApplied();  // and when the table has come to the present

 private:
  bool NeedsSync() const;
  void Sync();

  const ReplicaId self_;
  const MemberList startup_members_;
  const replica::Group& group_;
  const coord::Machine& machine_;
  const CatchUpState& catch_up_state_;
  env::Executor& executor_;
  const Sinks sinks_;
  std::map<ReplicaId, coord::MemberInfo> known_;      // all that were ever followed in this life
  std::uint64_t synced_changes_ = ~std::uint64_t{0};  // Machine::member_changes
  consensus::Membership synced_membership_;
  bool sync_posted_ = false;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::members
