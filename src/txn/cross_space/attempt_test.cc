// Model-checks one attempt, using the production code of both sides: txn::Attempt and coord::cross_space::NextState.
// Requests may arrive in any order, be rejected, or go unanswered and be applied later any number of times. Resolvers
// may start whenever a participant has a record, and a force-deleted space may still answer some requests. From every
// reachable state, one more resolver must finish the attempt consistently.
#include "txn/cross_space/attempt.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace quorate::txn {
namespace {

struct ModelBounds {
  std::size_t participants = 2, resolvers = 1;  // `resolvers` limits the concurrent resolvers.
  int lost_replies = 1;
  bool classic = false, in_order = false;
  std::size_t first = 0;                 // The participant that is prepared first.
  Attempt::ParticipantMask deleted = 0;  // The participants that may be force-deleted.
};

class AttemptExplorer {
 public:
  explicit AttemptExplorer(const ModelBounds& bounds) : bounds_(bounds) {}

  // Returns a description of a violation, or an empty string if there is none.
  std::string Explore() {
    InternActor({});
    World first;
    StoreActor(&first, 0,
               {Attempt::ForCoordinator(bounds_.participants, bounds_.classic, bounds_.in_order, bounds_.first), {}});
    for (Visit(first); !frontier_.empty() && violation_.empty(); frontier_.pop_front()) Expand(*frontier_.front());
    return violation_.empty() && reported_outcomes_.size() < 3 ? "not every outcome was reached" : violation_;
  }
  std::size_t states() const { return visited_.size(); }

 private:
  using Stage = Attempt::Stage;
  using ParticipantState = Attempt::ParticipantState;
  using Action = Attempt::Action;
  using Request = Attempt::Request;
  using RequestError = Attempt::RequestError;
  using ActionType = Action::Type;

  struct Actor {
    std::optional<Attempt> attempt;
    std::vector<Request> in_flight;
    auto operator<=>(const Actor&) const = default;
  };
  struct ModelParticipant {
    ParticipantState state;
    Stage vote = Stage::kUnknown;  // The outcome that this participant's vote calls for.
    Stage end = Stage::kUnknown;   // The outcome that it reached after it was prepared.
    auto operator<=>(const ModelParticipant&) const = default;
  };
  struct ClusterState {
    std::array<ModelParticipant, 3> participants{};
    Attempt::ParticipantMask deleted = 0;
    Stage reported = Stage::kUnknown;  // The outcome that the client was given.
    auto operator<=>(const ClusterState&) const = default;
  };
  struct World {
    std::array<std::uint32_t, 3> actors{};  // The coordinator is first. 0 means no actor.
    int lost_replies = 0;
    ClusterState cluster;
    std::vector<Request> orphaned_requests;  // No actor waits for their replies.
    auto operator<=>(const World&) const = default;
  };

  std::uint32_t InternActor(Actor actor) {
    const auto [known, inserted] = actor_ids_.try_emplace(std::move(actor), actors_.size());
    if (inserted) actors_.push_back(&known->first);
    return known->second;
  }

  void StoreActor(World* world, std::size_t slot, Actor actor) {
    for (const Request& request : actor.attempt->TakeRequests()) actor.in_flight.push_back(request);
    const std::optional<Stage> outcome = actor.attempt->outcome();
    if (slot == 0 && outcome && outcome != Stage::kForgotten) world->cluster.reported = *outcome;
    while (!actor.in_flight.empty() &&
           (actor.attempt->done() || actor.in_flight.front().round != actor.in_flight.back().round)) {
      world->orphaned_requests.push_back({0, actor.in_flight.front().participant, actor.in_flight.front().action});
      actor.in_flight.erase(actor.in_flight.begin());
    }
    world->actors.at(slot) = actor.attempt->done() ? 0 : InternActor(std::move(actor));
  }

  static void ApplyAction(ModelParticipant* participant, const Action& action) {
    const ParticipantState before = std::exchange(participant->state, NextState(participant->state, action));
    if (before.stage == Stage::kPrepared && participant->state.stage != Stage::kPrepared)
      participant->end = participant->state.stage;
  }

  // Returns the possible worlds after `request` is applied, or none if the request is rejected. The last participant
  // may also fail its compares or reject its branch.
  std::vector<World> WorldsAfter(const World& world, const Request& request) const {
    std::vector<World> all;
    if (request.action.type != ActionType::kPrepare) {
      ApplyAction(&all.emplace_back(world).cluster.participants.at(request.participant), request.action);
    } else if (MayPrepare(world.cluster.participants.at(request.participant).state.stage)) {
      for (const Stage vote : {Stage::kCommittedSuccess, Stage::kCommittedFailure, Stage::kAborted}) {
        all.emplace_back(world).cluster.participants.at(request.participant) = {
            {Stage::kPrepared, vote != Stage::kCommittedFailure, vote == Stage::kCommittedSuccess, true}, vote};
        if (request.participant + 1U != bounds_.participants) break;
      }
    }
    return all;
  }

  void ExploreReplies(const World& world, std::size_t slot, const Request& request) {
    const auto reply = [&](World next, const auto& answer) {
      Actor actor = *actors_[world.actors.at(slot)];
      std::erase(actor.in_flight, request);
      actor.attempt->OnReply(request, answer);
      StoreActor(&next, slot, std::move(actor));
      Visit(std::move(next));
    };
    for (const World& next : WorldsAfter(world, request))
      reply(next, next.cluster.participants.at(request.participant).state);
    if (request.action.type == ActionType::kPrepare) reply(world, RequestError::kRefused);
    if (const Attempt::ParticipantMask participant = 1U << request.participant; (bounds_.deleted & participant) != 0) {
      World next = world;
      next.cluster.deleted |= participant;
      reply(next, RequestError::kSpaceDeleted);
    }
    if (world.lost_replies == bounds_.lost_replies) return;
    World next = world;
    ++next.lost_replies;
    next.orphaned_requests.push_back({0, request.participant, request.action});
    reply(next, RequestError::kNoReply);
  }

  void Expand(const World& world) {
    const auto has_row = [](const ModelParticipant& participant) {
      return participant.state.stage == Stage::kPrepared || IsCommitted(participant.state.stage);
    };
    for (std::size_t slot = 0; slot <= bounds_.resolvers; ++slot) {
      for (const Request& request : actors_[world.actors.at(slot)]->in_flight) ExploreReplies(world, slot, request);
      if (slot == 0 || world.actors.at(slot) != 0 || std::ranges::none_of(world.cluster.participants, has_row))
        continue;
      World next = world;
      StoreActor(&next, slot, {Attempt::ForResolver(bounds_.participants, bounds_.classic), {}});
      Visit(std::move(next));
    }
    for (const Request& orphan : world.orphaned_requests) {
      for (World& next : WorldsAfter(world, orphan)) Visit(std::move(next));
    }
    // A participant may forget an aborted or unknown attempt at any time, through a sweep or a rising watermark.
    for (std::size_t participant = 0; participant < bounds_.participants; ++participant) {
      if (has_row(world.cluster.participants.at(participant))) continue;
      World next = world;
      ApplyAction(&next.cluster.participants.at(participant), {ActionType::kForget});
      Visit(std::move(next));
    }
  }

  // To keep the state space small, this drops the orphaned requests that can no longer lead to a new state.
  void Visit(World world) {
    std::erase_if(world.orphaned_requests, [&world](const Request& orphan) {
      const ModelParticipant& participant = world.cluster.participants.at(orphan.participant);
      const Stage stage = participant.state.stage;
      if (orphan.action.type == ActionType::kPrepare) return participant.vote != Stage::kUnknown || !MayPrepare(stage);
      return stage == Stage::kAborted || NextState(participant.state, orphan.action) == participant.state;
    });
    std::ranges::sort(world.orphaned_requests);
    world.orphaned_requests.erase(std::unique(world.orphaned_requests.begin(), world.orphaned_requests.end()),
                                  world.orphaned_requests.end());
    if (world.actors[1] < world.actors[2]) std::swap(world.actors[1], world.actors[2]);
    const auto [known, inserted] = visited_.insert(std::move(world));
    if (!inserted) return;
    frontier_.push_back(&*known);
    if (checked_.insert(known->cluster).second) CheckInvariants(RunResolver(known->cluster));
  }

  ClusterState RunResolver(ClusterState cluster) const {
    Attempt resolver = Attempt::ForResolver(bounds_.participants, bounds_.classic);
    for (std::vector<Request> in_flight; !(in_flight = resolver.TakeRequests()).empty();) {
      for (const Request& request : in_flight) {
        ModelParticipant& participant = cluster.participants.at(request.participant);
        ApplyAction(&participant, request.action);
        (cluster.deleted >> request.participant & 1) != 0 ? resolver.OnReply(request, RequestError::kSpaceDeleted)
                                                          : resolver.OnReply(request, participant.state);
      }
    }
    return cluster;
  }

  void CheckInvariants(const ClusterState& cluster) {
    std::set<Stage> ends;
    Stage allowed = Stage::kCommittedSuccess;
    for (std::size_t number = 0; number < bounds_.participants; ++number) {
      const ModelParticipant& participant = cluster.participants.at(number);
      allowed = std::max(allowed, participant.vote == Stage::kUnknown ? Stage::kAborted : participant.vote);
      if ((cluster.deleted >> number & 1) != 0) continue;
      if (participant.state.stage != Stage::kForgotten) violation_ = "a resolver leaves something behind";
      ends.insert(participant.vote == Stage::kUnknown ? Stage::kAborted : participant.end);
    }
    if (ends.empty()) return;
    const Stage end = *ends.begin();
    if (ends.size() > 1) violation_ = "it ends differently in two spaces";
    if (end != Stage::kAborted && end != allowed) violation_ = "it commits against the votes";
    if (cluster.reported == Stage::kUnknown) return;
    reported_outcomes_.insert(cluster.reported);
    if (cluster.reported != end && (cluster.deleted == 0 || end != Stage::kAborted))
      violation_ = "the client was told otherwise";
  }

  const ModelBounds bounds_;
  std::map<Actor, std::uint32_t> actor_ids_;
  std::vector<const Actor*> actors_;
  std::set<World> visited_;
  std::deque<const World*> frontier_;
  std::set<ClusterState> checked_;
  std::set<Stage> reported_outcomes_;
  std::string violation_;
};

void ExpectNoViolation(const ModelBounds& bounds) {
  AttemptExplorer explorer(bounds);
  EXPECT_EQ(explorer.Explore(), "");
  std::printf("%zu spaces, %zu resolvers at a time, %d answers lost: %zu states\n", bounds.participants,
              bounds.resolvers, bounds.lost_replies, explorer.states());
}

TEST(AttemptStates, TwoSpacesAlwaysAgree) {
  ExpectNoViolation({.resolvers = 2, .lost_replies = 2});
  ExpectNoViolation({.lost_replies = 3, .in_order = true});
}

TEST(AttemptStates, ClassicCommitAlwaysAgrees) {
  ExpectNoViolation({.resolvers = 2, .lost_replies = 2, .classic = true});
  ExpectNoViolation({.participants = 3, .classic = true});
}

TEST(AttemptStates, ThreeSpacesAlwaysAgree) {
  ExpectNoViolation({.participants = 3});
}

TEST(AttemptStates, SpacesAgreeIfParticipantZeroIsPreparedLast) {
  for (const bool classic : {false, true})
    ExpectNoViolation({.lost_replies = 2, .classic = classic, .in_order = true, .first = 1});
}

TEST(Attempt, ClassicDecisionGoesToParticipantZeroEvenIfPreparedLast) {
  Attempt attempt = Attempt::ForCoordinator(32, /*classic=*/true, /*in_order=*/true, /*first=*/1);
  for (std::size_t step = 1; step <= 32; ++step) {
    const std::vector<Attempt::Request> prepares = attempt.TakeRequests();
    ASSERT_EQ(prepares.size(), 1U);
    EXPECT_EQ(prepares[0].participant, step % 32);
    attempt.OnReply(prepares[0], {Attempt::Stage::kPrepared, true, true, true});
  }
  const std::vector<Attempt::Request> decisions = attempt.TakeRequests();
  ASSERT_EQ(decisions.size(), 1U);
  EXPECT_EQ(decisions[0].participant, 0);
  EXPECT_EQ(decisions[0].action.type, Attempt::Action::Type::kFinish);
}

TEST(AttemptStates, RemainingSpacesAgreeIfOneIsForceDeleted) {
  for (const bool classic : {false, true})
    ExpectNoViolation({.participants = 3, .lost_replies = 0, .classic = classic, .deleted = 1});
}

TEST(Attempt, VotesCommitInOneRoundAndClassicCommitNeedsTwo) {
  for (const bool classic : {false, true}) {
    Attempt attempt = Attempt::ForCoordinator(32, classic, false);
    const std::vector<Attempt::Request> prepares = attempt.TakeRequests();
    EXPECT_EQ(prepares.size(), 32U);
    for (const Attempt::Request& request : prepares)
      attempt.OnReply(request, {Attempt::Stage::kPrepared, true, true, true});
    EXPECT_EQ(attempt.outcome() == Attempt::Stage::kCommittedSuccess, !classic);
    EXPECT_EQ(attempt.TakeRequests().size(), classic ? 1U : 32U);
  }
}

// Answers the requests of `attempt` in order, each with one character of `replies`. Returns the requests with their
// participants, and the outcome.
std::string TraceOfAttempt(Attempt attempt, std::string_view replies) {
  using enum Attempt::Stage;
  using enum Attempt::RequestError;
  const std::map<char, Attempt::RequestError> errors = {{'x', kRefused}, {'?', kNoReply}, {'D', kSpaceDeleted}};
  const std::map<char, Attempt::ParticipantState> states = {
      {'y', {kPrepared, true, true, true}},
      {'n', {kPrepared, false, false, true}},         // Its compares fail.
      {'r', {kPrepared, true, false, false}},         // It rejects both branches.
      {'s', {kPrepared, true, true, true, true}},     // Sealed.
      {'d', {kPrepared, true, true, true, true, 4}},  // Sealed, with participant 2 deleted.
      {'S', {kCommittedSuccess}},
      {'F', {kCommittedFailure}},
      {'A', {kAborted}},
      {'-', {kForgotten}}};
  constexpr std::array kTypes = {"prepare", "resolve", "withdraw", "seal", "", "forget"};
  constexpr std::array kStages = {"undecided", "prepared", "success", "failure", "abort", "forgotten"};
  std::string trace;
  std::vector<Attempt::Request> sent;
  for (std::size_t i = 0;; ++i) {
    if (const std::vector<Attempt::Request> requests = attempt.TakeRequests(); !requests.empty()) {
      const auto [type, outcome, deleted] = requests.front().action;
      trace += type == Attempt::Action::Type::kFinish ? kStages.at(static_cast<int>(outcome))
                                                      : kTypes.at(static_cast<int>(type));
      for (const Attempt::Request& request : requests) trace += std::to_string(sent.emplace_back(request).participant);
      trace += deleted == 0 ? " " : "* ";
      EXPECT_EQ(attempt.has_deleted_space(), deleted != 0);
    }
    EXPECT_EQ(attempt.done(), i == replies.size()) << trace;
    if (i == replies.size()) break;
    errors.contains(replies[i]) ? attempt.OnReply(sent.at(i), errors.at(replies[i]))
                                : attempt.OnReply(sent.at(i), states.at(replies[i]));
  }
  return trace + "= " + kStages.at(static_cast<int>(attempt.outcome().value_or(kUnknown)));
}

void ExpectAttemptTraces(const Attempt& attempt, const std::vector<std::pair<const char*, const char*>>& cases) {
  for (const auto& [replies, trace] : cases) EXPECT_EQ(TraceOfAttempt(attempt, replies), trace) << replies;
}

TEST(Attempt, CoordinatorFollowsTheVotesAndWithdrawsIfOneIsMissing) {
  ExpectAttemptTraces(Attempt::ForCoordinator(2, /*classic=*/false, /*in_order=*/false),
                      {{"yySS", "prepare01 success01 forget01 = success"},
                       {"nyFF", "prepare01 failure01 forget01 = failure"},
                       {"ryAA", "prepare01 abort01 forget01 = abort"},
                       {"rnAA", "prepare01 abort01 forget01 = abort"},
                       {"xyA", "prepare01 abort1 forget1 = abort"},
                       {"?xA", "prepare01 abort0 forget0 = abort"},
                       {"xx", "prepare01 = abort"},
                       {"y?A?A?", "prepare01 withdraw01 abort01 forget0 = abort"},
                       {"?yssSS", "prepare01 withdraw01 success01 forget01 = success"},
                       {"y?s?", "prepare01 withdraw01 = undecided"}});
}

TEST(Attempt, CommitIsForgottenOnlyIfEveryRemainingParticipantHasFinished) {
  ExpectAttemptTraces(Attempt::ForCoordinator(2, /*classic=*/false, /*in_order=*/false),
                      {{"yyS?", "prepare01 success01 = success"},
                       {"yydS", "prepare01 success01 = success"},
                       {"yyDS", "prepare01 success01 forget1 = success"}});
}

TEST(Attempt, CoordinatorAbortsWithoutWithdrawingIfNoResolverCanCommit) {
  ExpectAttemptTraces(Attempt::ForCoordinator(3, /*classic=*/false, /*in_order=*/true),
                      {{"y?AA", "prepare0 prepare1 abort01 forget01 = abort"}});
  ExpectAttemptTraces(Attempt::ForCoordinator(2, /*classic=*/true, /*in_order=*/false),
                      {{"y?AA", "prepare01 abort01 forget01 = abort"}});
}

TEST(Attempt, ResolverSealsAllVotesOrAdoptsAnExistingOutcome) {
  ExpectAttemptTraces(Attempt::ForResolver(3, /*classic=*/false),
                      {{"syssssSSS", "resolve012 seal012 success012 forget012 = success"},
                       {"F?yFFF", "resolve012 failure012 forget012 = failure"},
                       {"yy-AA-", "resolve012 abort012 forget01 = forgotten"},
                       {"?yy", "resolve012 = undecided"},
                       {"yyDddAA", "resolve012 seal01* abort01* forget01* = abort"},
                       {"dssddAA", "resolve012 seal01* abort01* forget01* = abort"},
                       {"yyDDdSS", "resolve012 seal01* seal1* success1* forget1* = success"}});
}

TEST(Attempt, ClassicResolverAbortsUnlessParticipantZeroHasCommitted) {
  ExpectAttemptTraces(Attempt::ForResolver(2, /*classic=*/true), {{"AAA", "abort0 abort01 forget01 = abort"},
                                                                  {"SSS", "abort0 success01 forget01 = success"},
                                                                  {"?", "abort0 = undecided"}});
}

}  // namespace
}  // namespace quorate::txn
