// Attempt drives one attempt of a cross-space transaction to its outcome. It is used by the coordinator, which is the
// node that received the transaction, and by resolvers, which finish abandoned attempts. The participants are the
// spaces; their side of the protocol is coord/txn/participant_state.h.
//
// Problem: each space has its own log, yet all spaces must commit or all must abort. Textbook two-phase commit logs a
// decision, which costs a second round of consensus, and it blocks while the coordinator is down.
//
// Rule: the votes are the decision. The coordinator sends kPrepare to every participant. A participant that applies it
// evaluates its compares, does a dry run of the branches, takes intent locks and stores its vote. The locks guarantee
// that it can later write either branch without failing. Once every participant is prepared and no vote can be
// withdrawn, the outcome is a function of the votes (OutcomeFromVotes). The coordinator can therefore reply to the
// client after one round. The other requests are:
//  - kResolve asks for a participant's state.
//  - kWithdraw aborts a prepared participant, unless it is sealed. Only the coordinator sends it.
//  - kSeal makes a vote irrevocable. It is normally sent only after all participants were seen prepared.
//  - kFinish writes the chosen branch or aborts, and releases the locks.
//  - kForget deletes a finished participant's record of the attempt.
//
// If one of these requests reaches a participant before kPrepare does, that participant rejects the late kPrepare.
//
// Why it is safe, with any number of concurrent Attempts that may each stop at any point:
//  1. An Attempt decides to commit only on votes that cannot be withdrawn. Either all votes are sealed, or it is the
//     coordinator and has sent no kWithdraw. All Attempts that get this far see the same votes and compute the same
//     outcome.
//  2. A missing reply alone never decides. Unless the votes call for it or a space is force-deleted, an Attempt aborts
//     only if some participant has aborted or will never be prepared. Then no Attempt can satisfy rule 1.
//  3. A participant's outcome never changes, and an Attempt that finds a finished participant adopts its outcome.
//  4. A commit is forgotten only after every participant has finished. So if one participant has forgotten the attempt
//     while another is still prepared, the attempt was aborted.
//
// Failure cases:
//  - If a participant rejects kPrepare, for example on a lock conflict, the coordinator aborts the others. It may retry
//    with a new attempt that prepares the participants in a fixed order, so that it can wait for locks without
//    deadlock.
//  - If every kPrepare was sent but a vote does not arrive, the coordinator cannot simply abort, because a resolver may
//    find all participants prepared and commit. It sends kWithdraw instead. If any participant aborts, so does the
//    attempt; thus a space without a quorum does not keep keys locked in the others. If all votes are already sealed,
//    they decide.
//  - If the coordinator dies, the leader of each space with an old intent starts a resolver
//    (spaces/txn/intent_resolver.h). The resolver sends kResolve, then kSeal if all participants are prepared, and then
//    kFinish.
//  - If a participant does not reply to kResolve, kWithdraw or kSeal and all others are prepared, the Attempt ends
//    without an outcome. The locks stay until a later resolver succeeds.
//  - If a participant is force-deleted, its vote is lost. The others are sealed with a mask of the deleted spaces, and
//    then ignore any kFinish whose sender did not know of the deletion. They adopt the outcome of a participant that
//    has already finished, or else abort. They stay consistent with each other, but may abort a transaction that the
//    client saw commit.
//
// In classic mode, participant 0 logs the decision instead: the first kFinish that it applies is the outcome. The
// coordinator sends it the result of the votes, and a resolver sends it an abort.
//
// Attempt is a pure state machine: replies go in and requests come out. Participants are identified by their index in
// the transaction. The caller must call OnReply exactly once for every request except kForget. Not thread-safe.
// attempt_test.cc explores all interleavings for small configurations.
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
    kRefused,  // The request was not applied and never will be.
    kNoReply,  // The request may have been applied, or may be applied later.
    kSpaceDeleted,
  };

  // If `in_order` is set, the participants are prepared one at a time, so that each kPrepare may wait for locks. The
  // order starts at index `first` and wraps around. In classic mode, participant 0 decides regardless of the order.
  static Attempt ForCoordinator(std::size_t participant_count, bool classic, bool in_order, std::size_t first = 0);
  static Attempt ForResolver(std::size_t participant_count, bool classic);

  void OnReply(const Request& request, const ParticipantState& state);
  void OnReply(const Request& request, RequestError error);
  std::vector<Request> TakeRequests() { return std::exchange(requests_, {}); }

  // The outcome never changes once it is set. kForgotten means that it can no longer be determined.
  std::optional<Stage> outcome() const { return outcome_; }
  bool has_deleted_space() const { return deleted_spaces_ != 0; }
  bool done() const { return phase_ == Phase::kDone; }  // Any remaining work is left to resolvers.
  auto operator<=>(const Attempt&) const = default;

 private:
  enum class Phase : std::uint8_t { kPreparing, kInquiring, kDeciding, kFinishing, kDone };
  struct Tally {
    ParticipantMask awaited = 0, prepared = 0, committed = 0, aborted = 0, refused = 0, no_reply = 0;
    // Each of these is true if it holds for all prepared participants.
    bool compares_hold = true, can_run_success = true, can_run_failure = true, sealed = true;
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
  Tally tally_;  // The replies of the current round.
  std::optional<Stage> outcome_;
  std::vector<Request> requests_;
};

}  // namespace quorate::txn
