// Tests each kind of member change and leadership transfer beside a peer that is killed, frozen or cut off.
#include "host/quorum_guards.h"

#include <gtest/gtest.h>

#include <array>
#include <functional>
#include <string>
#include <vector>

#include "coord/errors.h"
#include "host/member_testing.h"

namespace quorate::host {
namespace {

constexpr ReplicaId kHealthyPeer(2), kFaultyPeer(3), kLearnerPeer(4), kNewcomer(5);

// The fault that kFaultyPeer has.
enum class PeerFault : std::uint8_t {
  kNone,
  kKilled,
  kJustFrozen,  // Nobody has noticed yet.
  kFrozen,
  kCutFromThisNode,
  kCutFromHealthyPeer,
  kHearsNobody,
};
constexpr std::size_t kPeerFaults = 7;

// The leader of three voters and a learner that has caught up.
struct GuardedMember : TestMember {
  explicit GuardedMember(PeerFault fault) {
    AddLearner(kLearnerPeer);
    caught_up = {kLearnerPeer};
    for (const ReplicaId peer : {kHealthyPeer, kFaultyPeer, kLearnerPeer}) {
      ConnectPeer(peers, peer);
      Row(peer).reach = std::set<coord::NodeTag>{kSelf, kHealthyPeer, kFaultyPeer, kLearnerPeer};
    }
    Inject(fault);
  }

  PeerTable::Peer& Row(ReplicaId peer) { return peers.RowOf(NodeIdOf(peer)); }
  void StopHearing(ReplicaId listener, ReplicaId speaker) {
    if (auto& reach = Row(listener).reach) reach->erase(speaker);
  }
  void Inject(PeerFault fault) {
    if (fault == PeerFault::kKilled || fault == PeerFault::kCutFromThisNode) DisconnectPeer(peers, kFaultyPeer);
    if (fault == PeerFault::kJustFrozen || fault == PeerFault::kFrozen) Row(kFaultyPeer).heard_mark = 0;
    if (fault == PeerFault::kFrozen) Row(kFaultyPeer).silent = true;
    if (fault == PeerFault::kKilled || fault == PeerFault::kFrozen) {
      for (const ReplicaId peer : {kHealthyPeer, kLearnerPeer}) StopHearing(peer, kFaultyPeer);
    }
    if (fault == PeerFault::kCutFromHealthyPeer) {
      StopHearing(kHealthyPeer, kFaultyPeer);
      StopHearing(kFaultyPeer, kHealthyPeer);
    }
    if (fault == PeerFault::kHearsNobody) Row(kFaultyPeer).reach = std::set<coord::NodeTag>();
  }

  // These return "ok" or the error message.
  std::string Await(const std::function<void(std::function<void(Status)>)>& request) {
    std::string result = "not answered";
    request([&result](const Status& status) { result = status.ok() ? "ok" : status.message(); });
    executor.RunFor(10 * kSecond);
    return result;
  }
  std::string ChangeAsServer(const coord::CommandBody& change) {
    return Await([&](auto done) { backend.ChangeMembers(change, std::move(done)); });
  }
  std::string MoveLeader(ReplicaId to) {
    return Await([&](auto done) { backend.MoveLeader({}, to, std::move(done)); });
  }
};

TEST(QuorumGuardsTest, ChangeOrTransferPassesOnlyIfAWorkingMajorityRemains) {
  using Request = std::function<std::string(GuardedMember&)>;
  const auto by_client = [](const coord::CommandBody& change) -> Request {
    return [change](GuardedMember& member) { return member.ProposeAndWait(change); };
  };
  const auto by_server = [](const coord::CommandBody& change) -> Request {
    return [change](GuardedMember& member) { return member.ChangeAsServer(change); };
  };
  const auto transfer = [](ReplicaId to) -> Request {
    return [to](GuardedMember& member) { return member.MoveLeader(to); };
  };
  const std::vector<std::string> url = {"http://h5:2380"};
  const std::string ok = "ok";
  const std::string no = coord::errors::UnhealthyCluster().message();
  const std::string bad = coord::errors::BadTransferee().message();

  struct Case {
    const char* description;
    Request request;
    std::array<std::string, kPeerFaults> expected;  // In the order of PeerFault.
  };
  const Case cases[] = {
      {"a client adds", by_client(coord::AddMember{kNewcomer, url, false}), {ok, no, no, no, no, ok, ok}},
      {"the server adds", by_server(coord::AddMember{kNewcomer, url, false}), {ok, ok, ok, ok, ok, ok, ok}},
      {"promote", by_client(coord::PromoteMember{kLearnerPeer}), {ok, ok, ok, ok, ok, ok, ok}},
      {"remove the faulty peer", by_client(coord::RemoveMember{kFaultyPeer}), {ok, ok, ok, ok, ok, ok, ok}},
      {"remove the healthy peer", by_client(coord::RemoveMember{kHealthyPeer}), {ok, no, no, no, no, ok, no}},
      {"the server removes it", by_server(coord::RemoveMember{kHealthyPeer}), {ok, no, no, no, no, ok, no}},
      {"remove this node", by_client(coord::RemoveMember{kSelf}), {ok, no, no, no, no, no, no}},
      {"remove the learner", by_client(coord::RemoveMember{kLearnerPeer}), {ok, ok, ok, ok, ok, ok, ok}},
      {"replace the faulty peer",
       by_server(coord::ReplaceMember{kFaultyPeer, kNewcomer, url}),
       {ok, ok, ok, ok, ok, ok, ok}},
      {"replace the healthy peer",
       by_server(coord::ReplaceMember{kHealthyPeer, kNewcomer, url}),
       {ok, no, no, no, no, ok, no}},
      {"transfer to the healthy peer", transfer(kHealthyPeer), {ok, ok, ok, ok, ok, ok, ok}},
      {"transfer to the faulty peer", transfer(kFaultyPeer), {ok, bad, bad, bad, bad, ok, bad}},
  };
  for (const Case& one : cases) {
    for (std::size_t fault = 0; fault < kPeerFaults; ++fault) {
      GuardedMember member(static_cast<PeerFault>(fault));
      EXPECT_EQ(one.request(member), one.expected.at(fault)) << one.description << ", fault " << fault;
    }
  }
}

TEST(QuorumGuardsTest, RemovalOfADeadMemberIsNotRefusedForLackOfPeers) {
  GuardedMember member(PeerFault::kKilled);
  DisconnectPeer(member.peers, kHealthyPeer);
  EXPECT_EQ(member.ProposeAndWait(coord::RemoveMember{kFaultyPeer}), "ok");
}

TEST(QuorumGuardsTest, ChangeWaitsForTheNextFrameAndRunsItsHookOnce) {
  GuardedMember member(PeerFault::kJustFrozen);
  int hook_calls = 0;
  member.hooks.before_add_member = [&hook_calls] {
    ++hook_calls;
    return Status::Ok();
  };
  const auto result = member.ProposeAsync(coord::AddMember{kNewcomer, {"http://h5:2380"}, false});
  member.executor.RunFor(kSecond);
  EXPECT_EQ(*result, "not answered");

  member.peers.RecordLife(member.Row(kFaultyPeer));
  member.executor.RunFor(kSecond / 10);
  EXPECT_EQ(*result, "ok");
  EXPECT_EQ(hook_calls, 1);
}

TEST(QuorumGuardsTest, ChangeIsRefusedAtOnceIfWaitingCannotHelp) {
  GuardedMember member(PeerFault::kKilled);
  const auto result = member.ProposeAsync(coord::RemoveMember{kHealthyPeer});
  member.executor.RunDue();
  EXPECT_EQ(*result, coord::errors::UnhealthyCluster().message());
}

TEST(QuorumGuardsTest, FitnessToLeadDependsOnReachAndMemory) {
  using replica::LeaderFitness;
  GuardedMember member(PeerFault::kCutFromHealthyPeer);
  const Reachability view = Reachability::Current(member.peers);
  EXPECT_EQ(view.FitnessToLead(kFaultyPeer, member.group.members.voters), LeaderFitness::kNeedsThisNode);
  EXPECT_FALSE(view.ReachesAllThatThisNodeDoes(kFaultyPeer, member.group.members.voters));

  const std::vector<ReplicaId> connected_voters = {kSelf, kHealthyPeer, kLearnerPeer};
  EXPECT_EQ(view.FitnessToLead(kHealthyPeer, connected_voters), LeaderFitness::kFit);
  member.Row(kHealthyPeer).capacity.lacks_memory = true;
  EXPECT_EQ(view.FitnessToLead(kHealthyPeer, connected_voters), LeaderFitness::kLacksMemory);
  EXPECT_FALSE(view.MayTransferTo(kHealthyPeer, connected_voters));
  member.peers.SetOwnCapacity({.is_reachable = true, .lacks_memory = true});
  EXPECT_TRUE(view.MayTransferTo(kHealthyPeer, connected_voters));
}

}  // namespace
}  // namespace quorate::host
