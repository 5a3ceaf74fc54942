// CatchUpState tracks whether this member's tables are current.
//
// A member applies the log from some point in the past: a new member from the first entry, a restarted member from
// where it stopped. Meanwhile its tables show past members, addresses and feature levels. So code outside apply must
// not act on these tables while caught_up() is false. Until then, the member list from the join response or from
// DIR/cluster remains valid.
//
// caught_up() is true once the member has passed a read barrier under the current leader. It has then applied
// everything that was committed when it met that leader. A new member learns its id only after the entry that adds it
// was committed, so it then finds itself in the table.
//
// Runs on the main thread for the system group, and on the space's strand for any other group.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "base/lifetime_guard.h"
#include "consensus/core.h"
#include "replica/group.h"

namespace quorate::members {

class CatchUpState {
 public:
  // `on_caught_up` is called each time caught_up() becomes true.
  CatchUpState(replica::Group& group, std::function<void()> on_caught_up);

  bool caught_up() const;
  // True once any read barrier has passed in this incarnation. The tables are then newer than the startup member list.
  bool caught_up_once() const { return caught_up_once_; }

  void Poll();  // Call about every 100 ms, once the group is initialized (host/group_initializer.h).
  void OnReadBarrierPassed() { caught_up_once_ = true; }  // For barriers that other code requested.

 private:
  using LeaderTerm = std::pair<ReplicaId, consensus::Ballot>;
  std::optional<LeaderTerm> CurrentLeader() const;

  replica::Group& group_;
  const std::function<void()> on_caught_up_;
  std::optional<LeaderTerm> barrier_leader_;  // The leader under which the last barrier passed.
  bool barrier_in_flight_ = false;
  bool caught_up_once_ = false;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::members
