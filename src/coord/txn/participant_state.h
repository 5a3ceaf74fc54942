// ParticipantState is the state of one transaction attempt in one space, and NextState is its transition function. They
// are the participant's side of the cross-space commit protocol, which txn/cross_space/attempt.h explains.
//
// A successful PreparePart moves an attempt from kUnknown to kPrepared (coord/txn/voting.cc). All other transitions are
// in NextState:
// - If the attempt is unknown, every action except kForget aborts it, so that a late PreparePart is refused.
// - kResolve only reports the vote of a prepared attempt.
// - kWithdraw aborts a prepared attempt, unless its vote is sealed.
// - kSeal makes the vote of a prepared attempt irrevocable, and records the deleted spaces that the sender knows.
// - kFinish commits or aborts a prepared attempt. It is ignored if the sender does not know a recorded deleted space,
//   because the sender may have counted the vote of that space.
// - kForget moves the attempt to kForgotten, unless it is prepared.
//
// Invariant: the stage never decreases, and one outcome never changes into another. The enum values are stored on disk.
// All types are plain values and may be used on any thread.
#pragma once

#include <compare>
#include <cstdint>

#include "base/bug.h"

namespace quorate::coord::cross_space {

enum class Stage : std::uint8_t {
  kUnknown = 0,
  kPrepared = 1,          // The space has voted, and holds its intent locks.
  kCommittedSuccess = 2,  // Committed with the success branch.
  kCommittedFailure = 3,  // Committed with the failure branch.
  kAborted = 4,
  kForgotten = 5,  // The attempt was aborted, or has finished in all spaces.
};
constexpr bool IsCommitted(Stage stage) {
  return stage == Stage::kCommittedSuccess || stage == Stage::kCommittedFailure;
}

using ParticipantMask = std::uint32_t;  // One bit per space, in the order of AttemptSpec::groups.

struct ParticipantState {
  Stage stage = Stage::kUnknown;
  bool compares_hold = false;
  bool can_run_success = false, can_run_failure = false;  // Whether this space can run each branch.
  bool sealed = false;                                    // A resolver relies on the vote, so it cannot be withdrawn.
  ParticipantMask deleted_spaces = 0;                     // Spaces that a kSeal has reported as deleted.
  auto operator<=>(const ParticipantState&) const = default;
};

struct Action {
  enum class Type : std::uint8_t { kPrepare = 0, kResolve = 1, kWithdraw = 2, kSeal = 3, kFinish = 4, kForget = 5 };
  Type type = Type::kResolve;
  Stage outcome = Stage::kAborted;     // Used by kFinish.
  ParticipantMask deleted_spaces = 0;  // The deleted spaces that the sender knows.
  auto operator<=>(const Action&) const = default;
};

inline bool MayPrepare(Stage stage) {
  if (QUORATE_BUG(cross_space_late_prepare) && stage == Stage::kAborted) return true;
  if (QUORATE_BUG(cross_space_forgotten_attempt_restarts) && stage == Stage::kForgotten) return true;
  return stage == Stage::kUnknown;
}

inline ParticipantState NextState(ParticipantState state, Action action) {
  using Type = Action::Type;
  if (state.stage != Stage::kPrepared) {
    if (action.type == Type::kForget) return {Stage::kForgotten};
    return state.stage == Stage::kUnknown ? ParticipantState{Stage::kAborted} : state;
  }
  if (action.type == Type::kWithdraw && (!state.sealed || QUORATE_BUG(cross_space_sealed_vote_withdrawn)))
    return {Stage::kAborted};
  if (action.type == Type::kFinish && (state.deleted_spaces & ~action.deleted_spaces) == 0) {
    return {IsCommitted(action.outcome) ? action.outcome : Stage::kAborted};
  }
  if (action.type == Type::kSeal) {
    state.sealed = true;
    state.deleted_spaces |= action.deleted_spaces;
  }
  return state;
}

}  // namespace quorate::coord::cross_space
