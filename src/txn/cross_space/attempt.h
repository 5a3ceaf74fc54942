// Attempt: brings one attempt of a transaction across spaces to its end: for the node that was asked, from the Prepares
// on, or for a resolver, from wherever it stands. Any number of them may run at once, and each may stop at any moment.
// The spaces' half is coord/txn/standing.h; the reasons are in docs/design/009-transactions.md.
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

#include "coord/txn/standing.h"

namespace quorate::txn {

class Attempt {
 public:
  using Stage = coord::across::Stage;
  using ParticipantState = coord::across::ParticipantState;
  using Move = coord::across::Move;
  using Places = coord::across::Places;

  struct Request {
    std::uint8_t round = 0, place = 0;
    Move move;
    auto operator<=>(const Request&) const = default;
  };
  enum class RequestError : std::uint8_t {
    kRefused,  // it was not executed, and never will be
    kSilent,   // it may be, at any time
    kLost,     // the space was deleted
  };

  // `in_order`: one space after the other, so that each Prepare may wait for its keys. It then starts at the place
  // `first`, goes on to the last place, and continues from place 0. Place 0 decides the classic way in any order.
  static Attempt ForCoordinator(std::size_t places, bool classic, bool in_order, std::size_t first = 0);
  static Attempt ForResolver(std::size_t places, bool classic);

  void On(const Request& request, const ParticipantState& state);
  void On(const Request& request, RequestError error);
  std::vector<Request> TakeRequests() { return std::exchange(requests_, {}); }

  // For good, once there is one. kForgotten: it cannot be told any more.
  std::optional<Stage> outcome() const { return outcome_; }
  bool has_lost_a_space() const { return lost_ != 0; }
  bool over() const { return phase_ == Phase::kOver; }  // what is not done by then is left to resolvers
  auto operator<=>(const Attempt&) const = default;

 private:
  enum class Phase : std::uint8_t { kPreparing, kAsking, kDeciding, kFinishing, kOver };
  struct Tally {
    Places awaited = 0, prepared = 0, committed = 0, aborted = 0, refused = 0, silent = 0;
    bool compares_hold = true, can_first = true, can_second = true, sealed = true;  // in all that are prepared
    auto operator<=>(const Tally&) const = default;
  };

  Attempt(std::size_t places, bool classic);
  void Begin(Phase phase, Move::Verb verb, Places to, Stage outcome = Stage::kAborted);
  void Send(Move move, Places to);
  bool IsAwaited(const Request& request);
  bool IsInquiring() const { return phase_ == Phase::kAsking || phase_ == Phase::kDeciding; }
  Stage ByTheVotes() const;
  void GoOn();
  void AfterPrepares();
  void AfterAsking();
  void AfterFinishing();
  void DoWithout(Places lost);
  void Finish(Stage outcome, Places in);

  Places all_;
  Places lost_ = 0;
  bool classic_;
  std::uint8_t first_ = 0;
  Phase phase_ = Phase::kPreparing;
  std::uint8_t round_ = 0;
  Tally tally_;  // of this round
  std::optional<Stage> outcome_;
  std::vector<Request> requests_;
};

}  // namespace quorate::txn
