// Present: whether the tables of this member say what is so now.
//
// A member executes the log from some moment of the past on: a newcomer from the cluster's first command, one that was
// away from where it stopped. On the way its tables say who the members were then, where they were reached, what they
// understood. So there is one rule for whatever is done by these tables outside the log: while now() is false it is not
// done, and what was told last (the join's answer, DIR/cluster) goes on counting.
//
// now() is true once this member has executed everything that had been decided when it met its present leader: a read
// barrier for each leadership. A newcomer is told who it is after its entry was decided, so it then finds itself.
//
// Made by server/ and sim/ for a group. Thread rule: the group's executor thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "consensus/core.h"
#include "replica/group.h"

namespace quorate::members {

class CatchUpState {
 public:
  // `reached`: now() has become true.
  CatchUpState(replica::Group& group, std::function<void()> on_caught_up);

  bool caught_up() const;
  // Whether they ever were of the present in this life: they are newer then than what it was told at its start.
  bool caught_up_once() const { return caught_up_once_; }

  void Poll();                                            // about every 100 ms
  void OnReadBarrierPassed() { caught_up_once_ = true; }  // a read barrier that somebody else had asked for

 private:
  using LeaderTerm = std::pair<ReplicaId, consensus::Ballot>;
  std::optional<LeaderTerm> CurrentLeader() const;

  replica::Group& group_;
  const std::function<void()> on_caught_up_;
  std::optional<LeaderTerm> barrier_leader_;  // whose barrier was passed last
  bool barrier_in_flight_ = false;
  bool caught_up_once_ = false;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::members
