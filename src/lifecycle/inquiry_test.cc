#include "lifecycle/inquiry.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace quorate::server {
namespace {

using Goal = Inquiry::Goal;
using Kind = Inquiry::Step::Kind;

constexpr ReplicaId kOldId{1};
constexpr ReplicaId kNewId{9};

std::vector<HostPort> TwoPeers() {
  return {{"n2", 2380}, {"n3", 2380}};
}

Inquiry::Options OptionsFor(Goal goal) {
  Inquiry::Options options;
  options.goal = goal;
  options.who = {.name = "n1", .peer = {"n1", 2380}, .protocol = "raft", .feature_level = 13};
  options.cluster = ClusterId{7};
  options.self = kOldId;
  return options;
}

Result<std::string> Silence() {
  return Status::Unavailable("connection refused");
}

std::string Welcome(ReplicaId self) {
  JoinAnswer answer;
  answer.cluster = ClusterId{7};
  answer.self = self;
  answer.members.push_back({});
  answer.members.back().id = self;
  answer.members.back().name = "n1";
  answer.members.back().peer = {"n1", 2380};
  return EncodeJoinAnswer(answer);
}

std::string Refusal(bool unknown) {
  JoinAnswer answer;
  answer.refusal = "not now";
  answer.unknown = unknown;
  return EncodeJoinAnswer(answer);
}

// Gives one answer to each question of a round, and returns the step that ends it.
Inquiry::Step PlayRound(Inquiry& inquiry, const std::vector<Result<std::string>>& answers) {
  Inquiry::Step step = inquiry.BeginRound(TwoPeers());
  for (const Result<std::string>& answer : answers) {
    EXPECT_EQ(step.kind, Kind::kAsk);
    step = inquiry.OnAnswer(answer);
  }
  return step;
}

TEST(InquiryTest, AnswersDecideHowARoundEnds) {
  const std::string nothing_known = EncodeStanding(Standing::kNone);
  const std::string begun = EncodeStanding(Standing::kBegun);
  const std::string replacing = EncodeStanding(Standing::kReplacing);
  struct Case {
    std::string name;
    Goal goal;
    std::vector<Result<std::string>> answers;
    Kind end;
  };
  const std::vector<Case> cases = {
      {"a founder that is alone", Goal::kFound, {Silence(), Silence()}, Kind::kFound},
      {"a founder among new ones", Goal::kFound, {nothing_known, std::string("garbage")}, Kind::kFound},
      {"a founder that lost its disk", Goal::kFound, {Silence(), begun, Welcome(kNewId)}, Kind::kJoin},
      {"a founder whose peers then die", Goal::kFound, {begun, Silence(), Silence()}, Kind::kPause},
      {"a founder beside a cluster", Goal::kFound, {EncodeStanding(Standing::kOtherCluster), Silence()}, Kind::kPause},
      {"an added node", Goal::kJoin, {Silence(), Welcome(kNewId)}, Kind::kJoin},
      {"a node that gets garbage", Goal::kJoin, {std::string("garbage"), Silence()}, Kind::kPause},
      {"a node that replaces a member", Goal::kJoin, {Refusal(false), replacing, Refusal(false)}, Kind::kPause},
      {"a loss in repair", Goal::kBeReplaced, {replacing, Silence()}, Kind::kPause},
      {"a repaired loss", Goal::kBeReplaced, {Silence(), EncodeStanding(Standing::kReplaced)}, Kind::kReplaced},
      {"a loss and a new place", Goal::kBeReplaced, {nothing_known, Welcome(kNewId)}, Kind::kReplaced},
      {"a loss and the old place", Goal::kBeReplaced, {nothing_known, Welcome(kOldId), Silence()}, Kind::kPause},
  };
  for (const Case& test : cases) {
    SCOPED_TRACE(test.name);
    Inquiry inquiry(OptionsFor(test.goal));
    EXPECT_EQ(PlayRound(inquiry, test.answers).kind, test.end);
  }
}

TEST(InquiryTest, RefusedNodeGivesUpUnlessItHasSetItsDataAside) {
  for (const bool never_gives_up : {false, true}) {
    Inquiry::Options options = OptionsFor(Goal::kJoin);
    options.never_gives_up = never_gives_up;
    Inquiry inquiry(options);

    Inquiry::Step step;
    for (int round = 0; round < 20 && step.kind == Kind::kPause; ++round)
      step = PlayRound(inquiry, {Refusal(true), Silence()});

    EXPECT_EQ(step.kind, never_gives_up ? Kind::kPause : Kind::kGiveUp);
    EXPECT_EQ(step.refusal.message(), never_gives_up ? "" : "--join: not now");
  }
}

TEST(InquiryTest, NodeThatCannotListenAtTheAddressGetsNoMemberReplaced) {
  Inquiry::Options options = OptionsFor(Goal::kBeReplaced);
  options.can_listen = [] { return false; };
  EXPECT_EQ(Inquiry(options).BeginRound(TwoPeers()).kind, Kind::kPause);

  options.goal = Goal::kJoin;
  Inquiry joiner(options);
  const Inquiry::Step step = PlayRound(joiner, {Refusal(false)});
  EXPECT_EQ(step.request, EncodeJoinRequest(options.who));
  EXPECT_EQ(step.peer.host, "n3");
}

}  // namespace
}  // namespace quorate::server
