// Attempt: brings one attempt of a transaction across spaces to its end: for the node that was asked, from the Prepares
// on, or for a resolver, from wherever it stands. Any number of them may run at once, and each may stop at any moment.
// The spaces' half is coord/txn/participant_state.h; the reasons are in docs/dev/design/009-transactions.md.
//
// Driven by fleet/txn, and through all its states by attempt_test.cc. Pure: answers in, requests out. A space is its
// place among the transaction's. Every request but kForget is to be answered once.
//
// Invariants:
//  1. It commits only on votes that cannot be withdrawn any more: sealed ones, or those of the asker that has not
//  tried.
//  2. A commit is forgotten only when it has ended in all spaces.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "coord/txn/participant_state.h"

namespace quorate::txn {

class Attempt {
 public:
  using Stage = coord::cross_space::Stage;
  using ParticipantState = coord::cross_space::ParticipantState;
  using Action = coord::cross_space::Action;
  using ParticipantMask = coord::cross_space::ParticipantMask;

  struct Request {
    std::uint8_t round = 0, participant = 0;
    Action action;
    auto operator<=>(const Request&) const = default;
  };
  enum class RequestError : std::uint8_t {
    kRefused,       // it was not executed, and never will be
    kNoReply,       // it may be, at any time
    kSpaceDeleted,  // the space was deleted
  };

  // `in_order`: one space after the other, so that each Prepare may wait for its keys. It then starts at the place
  // `first`, goes on to the last place, and continues from place 0. Place 0 decides the classic way in any order.
  static Attempt ForCoordinator(std::size_t participant_count, bool classic, bool in_order, std::size_t first = 0);
  static Attempt ForResolver(std::size_t participant_count, bool classic);

  void OnReply(const Request& request, const ParticipantState& state);
  void OnReply(const Request& request, RequestError error);
  std::vector<Request> TakeRequests() { return std::exchange(requests_, {}); }

  // For good, once there is one. kForgotten: it cannot be told any more.
  std::optional<Stage> outcome() const { return outcome_; }
  bool has_deleted_space() const { return deleted_spaces_ != 0; }
  bool done() const { return phase_ == Phase::kDone; }  // what is not done by then is left to resolvers
  auto operator<=>(const Attempt&) const = default;

 private:
  enum class Phase : std::uint8_t { kPreparing, kInquiring, kDeciding, kFinishing, kDone };
  struct Tally {
    ParticipantMask awaited = 0, prepared = 0, committed = 0, aborted = 0, refused = 0, no_reply = 0;
    bool compares_hold = true, can_run_success = true, can_run_failure = true,
         sealed = true;  // in all that are prepared
    auto operator<=>(const Tally&) const = default;
  };

  Attempt(std::size_t participant_count, bool classic);
  void StartRound(Phase phase, Action::Type type, ParticipantMask targets, Stage outcome = Stage::kAborted);
  void Send(Action action, ParticipantMask targets);
  bool MarkReplied(const Request& request);
  bool IsInquiring() const { return phase_ == Phase::kInquiring || phase_ == Phase::kDeciding; }
  Stage OutcomeFromVotes() const;
  void Advance();
  void OnPrepareRoundDone();
  void OnInquiryRoundDone();
  void OnFinishRoundDone();
  void ExcludeDeletedSpaces(ParticipantMask deleted);
  void Finish(Stage outcome, ParticipantMask targets);

  ParticipantMask participants_;
  ParticipantMask deleted_spaces_ = 0;
  bool classic_;
  std::uint8_t first_participant_ = 0;
  Phase phase_ = Phase::kPreparing;
  std::uint8_t round_ = 0;
  Tally tally_;  // of this round
  std::optional<Stage> outcome_;
  std::vector<Request> requests_;
};

}  // namespace quorate::txn
