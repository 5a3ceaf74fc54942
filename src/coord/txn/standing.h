// Standing: where one attempt of a transaction stands in one space, and After: all the ways in which that changes. It
// is the participant's half of the protocol; txn/cross_space/attempt.h is the other.
//
// Plain values, no thread rule. The numbers are on disk. Invariant: a stage never falls, and no outcome becomes
// another.
#pragma once

#include <compare>
#include <cstdint>

#include "base/bug.h"

namespace quorate::coord::across {

enum class Stage : std::uint8_t {
  kUnheard = 0,
  kPrepared = 1,  // it has voted yes, and holds its keys
  kFirst = 2,     // committed: the branch `success`
  kSecond = 3,    // committed: the branch `failure`
  kAborted = 4,
  kForgotten = 5,  // it was aborted, or has ended in all spaces
};
constexpr bool IsCommitted(Stage stage) {
  return stage == Stage::kFirst || stage == Stage::kSecond;
}

using Places = std::uint32_t;  // a bit for each of a transaction's spaces

struct ParticipantState {
  Stage stage = Stage::kUnheard;
  bool compares_hold = false;
  bool can_first = false, can_second = false;  // nothing here would refuse that branch
  bool sealed = false;                         // a resolver counts on the vote
  Places lost = 0;                             // deleted spaces: who has decided with their votes is not followed
  auto operator<=>(const ParticipantState&) const = default;
};

struct Move {
  enum class Verb : std::uint8_t { kPrepare = 0, kResolve = 1, kWithdraw = 2, kSeal = 3, kFinish = 4, kForget = 5 };
  Verb verb = Verb::kResolve;
  Stage outcome = Stage::kAborted;  // of kFinish
  Places lost = 0;                  // as its sender knows them
  auto operator<=>(const Move&) const = default;
};

inline bool MayPrepare(Stage stage) {
  if (QUORATE_BUG(across_late_prepare) && stage == Stage::kAborted) return true;
  if (QUORATE_BUG(across_asker_wakes_after_abort) && stage == Stage::kForgotten) return true;
  return stage == Stage::kUnheard;
}

inline ParticipantState After(ParticipantState now, Move move) {
  using Verb = Move::Verb;
  if (now.stage != Stage::kPrepared) {
    if (move.verb == Verb::kForget) return {Stage::kForgotten};
    return now.stage == Stage::kUnheard ? ParticipantState{Stage::kAborted} : now;
  }
  if (move.verb == Verb::kWithdraw && (!now.sealed || QUORATE_BUG(across_sealed_vote_withdrawn)))
    return {Stage::kAborted};
  if (move.verb == Verb::kFinish && (now.lost & ~move.lost) == 0) {
    return {IsCommitted(move.outcome) ? move.outcome : Stage::kAborted};
  }
  if (move.verb == Verb::kSeal) {
    now.sealed = true;
    now.lost |= move.lost;
  }
  return now;
}

}  // namespace quorate::coord::across
