// Tests, for every protocol, what a leader does if it cannot read or send the log entries that a follower needs.
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "consensus/core.h"

namespace quorate::consensus {
namespace {

constexpr ReplicaId kLaggingFollower(1);
constexpr int kLoadsMax = 50;

class LaggingFollowerTest : public testing::TestWithParam<Protocol> {
 protected:
  struct Packet {
    ReplicaId from, to;
    Bytes payload;
  };

  LaggingFollowerTest() {
    Options options;
    options.log_cache_bytes = 0;  // Applied entries are then only on disk.
    for (std::uint64_t id = 1; id <= 3; ++id) options.initial.voters.emplace_back(id);
    for (const ReplicaId id : options.initial.voters) {
      options.self = id;
      options.seed = id.value;
      cores_[id] = MakeCore(GetParam(), options, {}).value();
    }
    Link(ReplicaId(2), ReplicaId(3));
  }
  void Link(ReplicaId a, ReplicaId b) {
    links_[std::minmax(a, b)] = LinkId(++last_link_);
    Step(a, LinkUp{b, LinkId(last_link_), Incarnation(1)});
    Step(b, LinkUp{a, LinkId(last_link_), Incarnation(1)});
  }
  // Simulates a disk on which writes complete immediately and reads return no entries.
  void Step(ReplicaId id, Event event) {
    Core& core = *cores_[id];
    core.Step(std::move(event));
    while (core.HasReady() && loads_ < kLoadsMax) {
      Ready ready = core.TakeReady();
      for (Outbound& out : ready.outbound) network_.push_back({id, out.to, std::move(out.payload)});
      if (ready.leadership && ready.leadership->role == Role::kLeader && ready.leadership->established) leader_ = id;
      for (const SendSnapshot& send : ready.send_snapshot) snapshots_ += send.to == kLaggingFollower ? 1 : 0;
      if (ready.write) core.Step(Persisted{ready.write->seq});
      if (!ready.decided.empty()) core.Step(Applied{decided_[id] = ready.decided.back().index});
      if (!ready.load_log) continue;
      ++loads_;
      core.Step(LogLoaded{ready.load_log->first, {}});
    }
  }
  template <class Condition>
  void RunUntil(Condition condition) {
    for (int ticks = 0; ticks < 1'000 && !condition() && loads_ < kLoadsMax; ++ticks) {
      for (const auto& [id, core] : cores_) Step(id, Tick{});
      while (!network_.empty()) {
        const Packet packet = std::exchange(network_.front(), {});
        network_.pop_front();
        const auto link = links_.find(std::minmax(packet.from, packet.to));
        if (link != links_.end()) Step(packet.to, Receive{packet.from, link->second, packet.payload});
      }
    }
    EXPECT_TRUE(condition());
  }
  void RunTicks(int ticks) {
    RunUntil([&ticks] { return --ticks < 0; });
  }

  std::map<ReplicaId, std::unique_ptr<Core>> cores_;
  std::map<std::pair<ReplicaId, ReplicaId>, LinkId> links_;
  std::deque<Packet> network_;
  std::map<ReplicaId, LogIndex> decided_;
  ReplicaId leader_;
  std::uint64_t last_link_ = 0;
  int loads_ = 0, snapshots_ = 0;
};

TEST_P(LaggingFollowerTest, FollowerThatNeedsUnreadableEntriesGetsSnapshot) {
  RunUntil([this] { return static_cast<bool>(leader_); });
  const ReplicaId leader = leader_;
  for (std::uint64_t i = 1; i <= 5; ++i) Step(leader, Propose{{leader, Incarnation(1), ProposalId(i)}, Bytes("x")});
  RunUntil([&] { return decided_[leader] >= LogIndex(5); });
  Link(kLaggingFollower, ReplicaId(2));
  Link(kLaggingFollower, ReplicaId(3));
  RunUntil([this] { return snapshots_ > 0; });
  EXPECT_GT(loads_, 0);
  EXPECT_LT(loads_, kLoadsMax) << "the same is read again and again";
}

TEST_P(LaggingFollowerTest, CongestedFollowerGetsHeartbeatsButNoEntries) {
  RunUntil([this] { return static_cast<bool>(leader_); });
  RunTicks(20);
  const ReplicaId leader = leader_, follower(leader == ReplicaId(2) ? 3 : 2);
  const LogIndex before = decided_[leader];
  Step(leader, Congestion{{follower}});
  Step(leader, Propose{{leader, Incarnation(1), ProposalId(1)}, Bytes("x")});
  leader_ = {};
  RunTicks(300);
  EXPECT_EQ(decided_[leader], before);
  EXPECT_FALSE(leader_) << "there was an election";
  Step(leader, Congestion{});
  RunUntil([&] { return decided_[follower] == before.Next(); });
}

TEST_P(LaggingFollowerTest, CongestionStopsLoadsForThatFollowerOnly) {
  RunUntil([this] { return static_cast<bool>(leader_); });
  const ReplicaId leader = leader_;
  Step(leader, Congestion{{kLaggingFollower}});
  for (std::uint64_t i = 1; i <= 5; ++i) Step(leader, Propose{{leader, Incarnation(1), ProposalId(i)}, Bytes("x")});
  RunUntil([&] { return decided_[leader] >= LogIndex(5); });
  Link(kLaggingFollower, ReplicaId(2));
  Link(kLaggingFollower, ReplicaId(3));
  RunTicks(300);
  EXPECT_EQ(loads_, 0);
  Step(leader, Congestion{});
  RunUntil([this] { return loads_ > 0; });
}

INSTANTIATE_TEST_SUITE_P(Protocols, LaggingFollowerTest, testing::ValuesIn(kProtocols),
                         [](const auto& protocol) { return std::string(ProtocolName(protocol.param)); });

}  // namespace
}  // namespace quorate::consensus
