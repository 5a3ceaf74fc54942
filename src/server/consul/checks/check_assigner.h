// Sharing: which member runs a check.
//
// A member that runs checks says so in a note, anew at every beat, and removes the notes of those that have let
// kBeatsMissed of its own beats pass. So all see the same list, without a clock, and one is off it whatever keeps it
// from reporting: its death, a pause, a cut in the network. Each check goes to the listed member that draws the highest
// number for it: when one comes or goes, only its own share moves.
//
// Owned by CheckRunner. Thread rule: the store's.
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
    kMarkCritical,  // it calls the loopback of a member that is not listed: nobody can run it
  };

  explicit CheckAssigner(std::string_view own_node) : self_(coord::consul::Lower(own_node)) {}

  bool Refresh(const coord::consul::Store& store);  // whether duties may have changed
  coord::consul::Operations MakeHeartbeat(const coord::consul::Store& store) const;
  Assignment AssignmentOf(const coord::consul::Check& check) const;  // REQUIRES HasTarget

 private:
  bool warmed_up() const {
    return heartbeat_indexes_.size() == kMissedHeartbeatsMax;
  }  // all who live have had time to say so

  const std::string self_;
  coord::consul::Strings members_;                      // their nodes' keys, sorted
  std::deque<coord::consul::Index> heartbeat_indexes_;  // its last own
};

}  // namespace quorate::server::consul
