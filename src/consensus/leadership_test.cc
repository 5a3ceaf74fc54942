// Tests the leadership that each protocol reports to its host. The host relies on every field to serve clients and to
// timestamp commands.
#include <gtest/gtest.h>

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/time_units.h"
#include "consensus/core.h"
#include "consensus/raft/messages.h"

namespace quorate::consensus {
namespace {

constexpr ReplicaId kSoleVoter(7);

class LeadershipTest : public testing::TestWithParam<Protocol> {
 protected:
  LeadershipTest() {
    Options options;
    options.self = kSoleVoter;
    options.initial.voters = {kSoleVoter};
    core_ = MakeCore(GetParam(), options, {}).value();
  }
  // Processes every pending Ready, with a disk that completes writes immediately.
  void DrainReady() {
    while (core_->HasReady()) {
      const Ready ready = core_->TakeReady();
      if (ready.leadership) leadership_ = ready.leadership;
      if (ready.write) core_->Step(Persisted{ready.write->seq});
      if (!ready.decided.empty()) core_->Step(Applied{ready.decided.back().index});
    }
  }

  std::unique_ptr<Core> core_;
  std::optional<Leadership> leadership_;
};

TEST_P(LeadershipTest, SoleVoterBecomesLeaderAndReportsIfCommandsMayComeLate) {
  for (int ticks = 0; ticks < 200 && !(leadership_ && leadership_->established); ++ticks) {
    core_->Step(Tick{});
    DrainReady();
  }
  ASSERT_TRUE(leadership_.has_value());
  EXPECT_EQ(leadership_->role, Role::kLeader);
  EXPECT_EQ(leadership_->leader, kSoleVoter);
  EXPECT_TRUE(leadership_->established);
  EXPECT_GT(leadership_->ballot.number, 0u);
  EXPECT_EQ(leadership_->may_come_late, GetParam() == Protocol::kPaxos);
}

TEST(RaftLeadership, LearnerKeepsItsLeaderAfterRedundantSnapshot) {
  Options options;
  options.self = ReplicaId(4);
  options.initial = {{ReplicaId(1), ReplicaId(2), ReplicaId(3)}, {}, {ReplicaId(4)}};
  const std::unique_ptr<Core> core = MakeCore(Protocol::kRaft, options, {}).value();
  raft::AppendRequest append;
  for (std::uint64_t i = 1; i <= 3; ++i) append.entries.push_back({LogIndex(i), {1, {}}, EntryKind::kNoop, {}, {}});
  core->Step(Receive{ReplicaId(1), LinkId(1), raft::EncodeMessage({Generation(1), append})});
  EXPECT_EQ(core->TakeReady().leadership.value().leader, ReplicaId(1));
  core->Step(SnapshotReceived{ReplicaId(1), {7, LogIndex(2), {1, {}}, options.initial}});
  while (core->HasReady()) EXPECT_FALSE(core->TakeReady().leadership.has_value());
}

TEST(PaxosLeadership, SimultaneousCandidatesElectOneLeaderWithoutAnotherTimeout) {
  constexpr ReplicaId kFirstReplica(1), kSecondReplica(2);
  struct Packet {
    ReplicaId from, to;
    Bytes payload;
  };
  std::map<ReplicaId, std::unique_ptr<Core>> cores;
  std::deque<Packet> network;
  std::set<ReplicaId> leaders;
  const auto step = [&](ReplicaId id, Event event) {
    Core& core = *cores[id];
    core.Step(std::move(event));
    while (core.HasReady()) {
      Ready ready = core.TakeReady();
      for (Outbound& out : ready.outbound) network.push_back({id, out.to, std::move(out.payload)});
      if (ready.leadership && ready.leadership->role == Role::kLeader) leaders.insert(id);
      if (ready.write) core.Step(Persisted{ready.write->seq});
    }
  };
  for (const ReplicaId id : {kFirstReplica, kSecondReplica}) {
    Options options;
    options.self = id;
    options.initial.voters = {kFirstReplica, kSecondReplica, ReplicaId(3)};
    cores[id] = MakeCore(Protocol::kPaxos, options, {}).value();
    step(id, LinkUp{id == kFirstReplica ? kSecondReplica : kFirstReplica, LinkId(1), Incarnation(1)});
    const std::size_t before = network.size();
    for (int ticks = 0; ticks < 200 && network.size() == before; ++ticks) step(id, Tick{});
  }
  while (!network.empty()) {
    const Packet packet = std::exchange(network.front(), {});
    network.pop_front();
    if (cores.contains(packet.to)) step(packet.to, Receive{packet.from, LinkId(1), packet.payload});
  }
  EXPECT_EQ(leaders.size(), 1u);
}

INSTANTIATE_TEST_SUITE_P(Protocols, LeadershipTest, testing::ValuesIn(kProtocols),
                         [](const auto& protocol) { return std::string(ProtocolName(protocol.param)); });

}  // namespace
}  // namespace quorate::consensus
