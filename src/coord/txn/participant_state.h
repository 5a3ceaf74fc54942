// Standing: where one attempt of a transaction stands in one space, and After: all the ways in which that changes. It
// is the participant's half of the protocol; txn/cross_space/attempt.h is the other.
//
// Plain values, no thread rule. The numbers are on disk. Invariant: a stage never falls, and no outcome becomes
// another.
#pragma once

#include <compare>
#include <cstdint>

#include "base/bug.h"

namespace quorate::coord::cross_space {

enum class Stage : std::uint8_t {
  kUnknown = 0,
  kPrepared = 1,          // it has voted yes, and holds its keys
  kCommittedSuccess = 2,  // committed: the branch `success`
  kCommittedFailure = 3,  // committed: the branch `failure`
  kAborted = 4,
  kForgotten = 5,  // it was aborted, or has ended in all spaces
};
constexpr bool IsCommitted(Stage stage) {
  return stage == Stage::kCommittedSuccess || stage == Stage::kCommittedFailure;
}

using ParticipantMask = std::uint32_t;  // a bit for each of a transaction's spaces

struct ParticipantState {
  Stage stage = Stage::kUnknown;
  bool compares_hold = false;
  bool can_run_success = false, can_run_failure = false;  // nothing here would refuse that branch
  bool sealed = false;                                    // a resolver counts on the vote
  ParticipantMask deleted_spaces = 0;  // deleted spaces: who has decided with their votes is not followed
  auto operator<=>(const ParticipantState&) const = default;
};

struct Action {
  enum class Type : std::uint8_t { kPrepare = 0, kResolve = 1, kWithdraw = 2, kSeal = 3, kFinish = 4, kForget = 5 };
  Type type = Type::kResolve;
  Stage outcome = Stage::kAborted;     // of kFinish
  ParticipantMask deleted_spaces = 0;  // as its sender knows them
  auto operator<=>(const Action&) const = default;
};

inline bool MayPrepare(Stage stage) {
  if (QUORATE_BUG(across_late_prepare) && stage == Stage::kAborted) return true;
  if (QUORATE_BUG(across_asker_wakes_after_abort) && stage == Stage::kForgotten) return true;
  return stage == Stage::kUnknown;
}

inline ParticipantState NextState(ParticipantState state, Action action) {
  using Type = Action::Type;
  if (state.stage != Stage::kPrepared) {
    if (action.type == Type::kForget) return {Stage::kForgotten};
    return state.stage == Stage::kUnknown ? ParticipantState{Stage::kAborted} : state;
  }
  if (action.type == Type::kWithdraw && (!state.sealed || QUORATE_BUG(across_sealed_vote_withdrawn)))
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
