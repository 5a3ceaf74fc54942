// PeerDialer keeps a member's peer links, and the member list in its data directory, in sync with the member table.
//
// Until the member has caught up (catch_up_state.h), PeerDialer keeps the previous peers. A new member replays entries
// about members that are long gone, and must not drop its links to the current members because of them. A removed
// member stays a peer while it takes part in consensus, so that it learns of its removal. After that, the transport
// answers its connections with "removed".
//
// Runs on the main thread. Updates run in a posted task, because they are not allowed inside a transport callback.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "base/lifetime_guard.h"
#include "coord/machine.h"
#include "env/executor.h"
#include "host/membership/catch_up_state.h"
#include "replica/group.h"

namespace quorate::members {

using MemberList = std::vector<coord::MemberInfo>;  // Sorted by id.

class PeerDialer {
 public:
  struct Sinks {
    std::function<Status(const MemberList& peers, const std::vector<ReplicaId>& removed)> transport;
    std::function<Status(const MemberList& members)> file;
  };
  // `startup_members` is the list from the data directory, including this member. It applies while there is no member
  // table.
  PeerDialer(ReplicaId self, const MemberList& startup_members, const replica::Group& group,
             const coord::Machine& machine, const CatchUpState& catch_up_state, env::Executor& executor, Sinks sinks);

  void OnApplied();  // Also call this when the member has caught up.

 private:
  bool NeedsSync() const;
  void Sync();

  const ReplicaId self_;
  const replica::Group& group_;
  const coord::Machine& machine_;
  const CatchUpState& catch_up_state_;
  env::Executor& executor_;
  const Sinks sinks_;
  std::map<ReplicaId, coord::MemberInfo> known_;  // Every member seen in this incarnation.
  std::optional<std::uint64_t> synced_changes_;   // Machine::member_changes
  consensus::Membership synced_membership_;
  bool sync_posted_ = false;
  bool retry_pending_ = false;
  bool write_failed_ = false;  // Whether the last write of the file failed. Repeated failures are not logged.
  LifetimeGuard lifetime_;
};

}  // namespace quorate::members
