// CheckAssigner decides which member runs each health check. It must run on the thread that owns the store.
//
// A member that runs checks sends heartbeats by rewriting its own Note in the store. With each heartbeat, it deletes
// the notes that are older than its own last kMissedHeartbeatsMax heartbeats. All members therefore see the same list
// of live members, without using a clock. A member drops off the list whenever it cannot write, whether it has crashed,
// is paused or is partitioned.
//
// A check on a listed member's own node is run by that member. Other checks are assigned by rendezvous hashing, so when
// a member joins or leaves the list, only its own share of the checks moves.
#pragma once

#include <cstddef>
#include <deque>
#include <string>
#include <string_view>

#include "coord/consul/operations.h"

namespace quorate::server::consul {

class CheckAssigner {
 public:
  static constexpr std::size_t kMissedHeartbeatsMax = 4;
  enum class Assignment {
    kNone,
    kRun,
    kMarkCritical,  // The check targets the loopback of an unlisted member, so no member can run it.
  };

  explicit CheckAssigner(std::string_view own_node) : self_(coord::consul::Lower(own_node)) {}

  // Reloads the list of live members. Returns true if assignments may have changed.
  bool Refresh(const coord::consul::Store& store);
  // Returns the operations that rewrite this member's note and delete the expired notes.
  coord::consul::Operations MakeHeartbeat(const coord::consul::Store& store) const;
  // Returns what this member must do about `check`. REQUIRES: HasTarget(check.definition).
  Assignment AssignmentOf(const coord::consul::Check& check) const;
  const std::string& self() const { return self_; }  // The key of this member's node.
  // Returns the index of the latest heartbeat of any listed member, or zero.
  coord::consul::Index last_heartbeat() const { return last_heartbeat_; }

 private:
  // Returns true once all live members have had time to send a heartbeat.
  bool warmed_up() const { return heartbeat_indexes_.size() == kMissedHeartbeatsMax; }

  const std::string self_;
  coord::consul::Strings members_;                      // The node keys of the live members, sorted.
  std::deque<coord::consul::Index> heartbeat_indexes_;  // This member's most recent heartbeats.
  coord::consul::Index last_heartbeat_ = 0;
};

}  // namespace quorate::server::consul
