// Every state that the shipped halves of the protocol, txn::Attempt and coord::across::After, can reach for one
// attempt: requests in any order, refused, or unanswered and then executed at any later time and any number of times;
// resolvers that begin whenever there is a row; a space that is deleted by force and still answers some. From each
// state in which all have died, one more resolver must end it.
#include "txn/cross_space/attempt.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <set>
#include <string>

namespace quorate::txn {
namespace {

struct AttemptScope {
  std::size_t places = 2, resolvers = 1;  // the latter at a time
  int silences = 1;
  bool classic = false, in_order = false;
  std::size_t first = 0;        // the place that is prepared first
  Attempt::Places deleted = 0;  // may be
};

class AttemptExplorer {
 public:
  explicit AttemptExplorer(const AttemptScope& scope) : scope_(scope) {}

  // What is wrong; empty: nothing.
  std::string Explore() {
    Number({});
    World first;
    Adopt(&first, 0, {Attempt::ForCoordinator(scope_.places, scope_.classic, scope_.in_order, scope_.first), {}});
    for (Reach(first); !open_.empty() && flaw_.empty(); open_.pop_front()) Expand(*open_.front());
    return flaw_.empty() && reported_outcomes_.size() < 3 ? "not every outcome was reached" : flaw_;
  }
  std::size_t states() const { return seen_.size(); }

 private:
  using Stage = Attempt::Stage;
  using ParticipantState = Attempt::ParticipantState;
  using Move = Attempt::Move;
  using Request = Attempt::Request;
  using RequestError = Attempt::RequestError;
  using Verb = Move::Verb;

  struct Actor {
    std::optional<Attempt> attempt;
    std::vector<Request> in_flight;
    auto operator<=>(const Actor&) const = default;
  };
  struct Place {
    ParticipantState state;
    Stage vote = Stage::kUnheard;  // the outcome that its yes asks for
    Stage end = Stage::kUnheard;   // what became of that yes
    auto operator<=>(const Place&) const = default;
  };
  struct Truth {
    std::array<Place, 3> places{};
    Attempt::Places deleted = 0;
    Stage reported = Stage::kUnheard;  // to the client
    auto operator<=>(const Truth&) const = default;
  };
  struct World {
    std::array<std::uint32_t, 3> actors{};  // the asker first; 0: none
    int silences = 0;
    Truth truth;
    std::vector<Request> strays;  // whose answers nobody awaits
    auto operator<=>(const World&) const = default;
  };

  std::uint32_t Number(Actor actor) {
    const auto [known, fresh] = numbers_.try_emplace(std::move(actor), actors_.size());
    if (fresh) actors_.push_back(&known->first);
    return known->second;
  }

  void Adopt(World* world, std::size_t slot, Actor actor) {
    for (const Request& request : actor.attempt->TakeRequests()) actor.in_flight.push_back(request);
    const std::optional<Stage> outcome = actor.attempt->outcome();
    if (slot == 0 && outcome && outcome != Stage::kForgotten) world->truth.reported = *outcome;
    while (!actor.in_flight.empty() && (actor.attempt->over() || actor.in_flight.front().round != actor.in_flight.back().round)) {
      world->strays.push_back({0, actor.in_flight.front().place, actor.in_flight.front().move});
      actor.in_flight.erase(actor.in_flight.begin());
    }
    world->actors.at(slot) = actor.attempt->over() ? 0 : Number(std::move(actor));
  }

  static void ApplyAction(Place* place, const Move& move) {
    const ParticipantState before = std::exchange(place->state, After(place->state, move));
    if (before.stage == Stage::kPrepared && place->state.stage != Stage::kPrepared)
      place->end = place->state.stage;
  }

  // The worlds after it; none: it is refused. The last space's compares may fail, or its branch.
  std::vector<World> Executed(const World& world, const Request& request) const {
    std::vector<World> all;
    if (request.move.verb != Verb::kPrepare) {
      ApplyAction(&all.emplace_back(world).truth.places.at(request.place), request.move);
    } else if (MayPrepare(world.truth.places.at(request.place).state.stage)) {
      for (const Stage vote : {Stage::kFirst, Stage::kSecond, Stage::kAborted}) {
        all.emplace_back(world).truth.places.at(request.place) = {
            {Stage::kPrepared, vote != Stage::kSecond, vote == Stage::kFirst, true}, vote};
        if (request.place + 1U != scope_.places) break;
      }
    }
    return all;
  }

  void ExploreReplies(const World& world, std::size_t slot, const Request& request) {
    const auto reply = [&](World next, const auto& answer) {
      Actor actor = *actors_[world.actors.at(slot)];
      std::erase(actor.in_flight, request);
      actor.attempt->On(request, answer);
      Adopt(&next, slot, std::move(actor));
      Reach(std::move(next));
    };
    for (const World& next : Executed(world, request)) reply(next, next.truth.places.at(request.place).state);
    if (request.move.verb == Verb::kPrepare) reply(world, RequestError::kRefused);
    if (const Attempt::Places place = 1U << request.place; (scope_.deleted & place) != 0) {
      World next = world;
      next.truth.deleted |= place;
      reply(next, RequestError::kLost);
    }
    if (world.silences == scope_.silences) return;
    World next = world;
    ++next.silences;
    next.strays.push_back({0, request.place, request.move});
    reply(next, RequestError::kSilent);
  }

  void Expand(const World& world) {
    const auto has_row = [](const Place& place) {
      return place.state.stage == Stage::kPrepared || IsCommitted(place.state.stage);
    };
    for (std::size_t slot = 0; slot <= scope_.resolvers; ++slot) {
      for (const Request& request : actors_[world.actors.at(slot)]->in_flight) ExploreReplies(world, slot, request);
      if (slot == 0 || world.actors.at(slot) != 0 || std::ranges::none_of(world.truth.places, has_row)) continue;
      World next = world;
      Adopt(&next, slot, {Attempt::ForResolver(scope_.places, scope_.classic), {}});
      Reach(std::move(next));
    }
    for (const Request& stray : world.strays) {
      for (World& next : Executed(world, stray)) Reach(std::move(next));
    }
    for (std::size_t place = 0; place < scope_.places; ++place) {  // an abort is swept away, or the node's mark rises
      if (has_row(world.truth.places.at(place))) continue;
      World next = world;
      ApplyAction(&next.truth.places.at(place), {Verb::kForget});
      Reach(std::move(next));
    }
  }

  // Of the strays only those are kept that can still do what nothing else does.
  void Reach(World world) {
    std::erase_if(world.strays, [&world](const Request& stray) {
      const Place& place = world.truth.places.at(stray.place);
      const Stage stage = place.state.stage;
      if (stray.move.verb == Verb::kPrepare) return place.vote != Stage::kUnheard || !MayPrepare(stage);
      return stage == Stage::kAborted || After(place.state, stray.move) == place.state;
    });
    std::ranges::sort(world.strays);
    world.strays.erase(std::unique(world.strays.begin(), world.strays.end()), world.strays.end());
    if (world.actors[1] < world.actors[2]) std::swap(world.actors[1], world.actors[2]);
    const auto [known, fresh] = seen_.insert(std::move(world));
    if (!fresh) return;
    open_.push_back(&*known);
    if (judged_.insert(known->truth).second) CheckInvariants(Recovered(known->truth));
  }

  Truth Recovered(Truth truth) const {
    Attempt resolver = Attempt::ForResolver(scope_.places, scope_.classic);
    for (std::vector<Request> in_flight; !(in_flight = resolver.TakeRequests()).empty();) {
      for (const Request& request : in_flight) {
        Place& place = truth.places.at(request.place);
        ApplyAction(&place, request.move);
        (truth.deleted >> request.place & 1) != 0 ? resolver.On(request, RequestError::kLost)
                                                  : resolver.On(request, place.state);
      }
    }
    return truth;
  }

  void CheckInvariants(const Truth& truth) {
    std::set<Stage> ends;
    Stage allowed = Stage::kFirst;
    for (std::size_t number = 0; number < scope_.places; ++number) {
      const Place& place = truth.places.at(number);
      allowed = std::max(allowed, place.vote == Stage::kUnheard ? Stage::kAborted : place.vote);
      if ((truth.deleted >> number & 1) != 0) continue;
      if (place.state.stage != Stage::kForgotten) flaw_ = "a resolver leaves something behind";
      ends.insert(place.vote == Stage::kUnheard ? Stage::kAborted : place.end);
    }
    if (ends.empty()) return;
    const Stage end = *ends.begin();
    if (ends.size() > 1) flaw_ = "it ends differently in two spaces";
    if (end != Stage::kAborted && end != allowed) flaw_ = "it commits against the votes";
    if (truth.reported == Stage::kUnheard) return;
    reported_outcomes_.insert(truth.reported);
    if (truth.reported != end && (truth.deleted == 0 || end != Stage::kAborted)) flaw_ = "the client was told otherwise";
  }

  const AttemptScope scope_;
  std::map<Actor, std::uint32_t> numbers_;
  std::vector<const Actor*> actors_;
  std::set<World> seen_;
  std::deque<const World*> open_;
  std::set<Truth> judged_;
  std::set<Stage> reported_outcomes_;
  std::string flaw_;
};

void ExpectSound(const AttemptScope& scope) {
  AttemptExplorer explorer(scope);
  EXPECT_EQ(explorer.Explore(), "");
  std::printf("%zu spaces, %zu resolvers at a time, %d answers lost: %zu states\n", scope.places, scope.resolvers,
              scope.silences, explorer.states());
}

TEST(AttemptStates, OfTwoSpaces) {
  ExpectSound({.resolvers = 2, .silences = 2});
  ExpectSound({.silences = 3, .in_order = true});
}

TEST(AttemptStates, OfTheClassicWay) {
  ExpectSound({.resolvers = 2, .silences = 2, .classic = true});
  ExpectSound({.places = 3, .classic = true});
}

TEST(AttemptStates, OfThreeSpaces) {
  ExpectSound({.places = 3});
}

TEST(AttemptStates, WithPlaceZeroPreparedLast) {
  for (const bool classic : {false, true})
    ExpectSound({.silences = 2, .classic = classic, .in_order = true, .first = 1});
}

TEST(Attempt, PreparesPlaceZeroLastAndStillLogsTheClassicDecisionThere) {
  Attempt attempt = Attempt::ForCoordinator(32, /*classic=*/true, /*in_order=*/true, /*first=*/1);
  for (std::size_t step = 1; step <= 32; ++step) {
    const std::vector<Attempt::Request> prepares = attempt.TakeRequests();
    ASSERT_EQ(prepares.size(), 1U);
    EXPECT_EQ(prepares[0].place, step % 32);
    attempt.On(prepares[0], {Attempt::Stage::kPrepared, true, true, true});
  }
  const std::vector<Attempt::Request> decisions = attempt.TakeRequests();
  ASSERT_EQ(decisions.size(), 1U);
  EXPECT_EQ(decisions[0].place, 0);
  EXPECT_EQ(decisions[0].move.verb, Attempt::Move::Verb::kFinish);
}

TEST(AttemptStates, WithASpaceDeletedByForce) {
  for (const bool classic : {false, true}) ExpectSound({.places = 3, .silences = 0, .classic = classic, .deleted = 1});
}

TEST(Attempt, IsCommittedByItsVotesAloneAndTheClassicOneARoundLater) {
  for (const bool classic : {false, true}) {
    Attempt attempt = Attempt::ForCoordinator(32, classic, false);
    const std::vector<Attempt::Request> prepares = attempt.TakeRequests();
    EXPECT_EQ(prepares.size(), 32U);
    for (const Attempt::Request& request : prepares) attempt.On(request, {Attempt::Stage::kPrepared, true, true, true});
    EXPECT_EQ(attempt.outcome() == Attempt::Stage::kFirst, !classic);
    EXPECT_EQ(attempt.TakeRequests().size(), classic ? 1U : 32U);
  }
}

}  // namespace
}  // namespace quorate::txn
