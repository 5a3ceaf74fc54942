// Tests when BusyPeers restarts the election timers. A tick is 10 ms, a heartbeat 5 ticks and an election 30 ticks.
#include "replica/busy_peers.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace quorate::replica {
namespace {

class BusyPeersTest : public ::testing::Test {
 protected:
  BusyPeersTest() {
    options_.core.self = ReplicaId(1);
    options_.busy_notices = [this](ReplicaId peer) { return notices_[peer.value]; };
    for (std::uint64_t id = 1; id <= 5; ++id) members_.voters.emplace_back(id);
  }
  bool Restarts(std::uint64_t ticks) { return peers_.OnTicks(ticks, leadership_, members_); }
  // All peers send a message. Then only `answering` send messages, and `busy` send notices, before each tick.
  // Returns the first and the last tick that restart the timers. A leader is observed for 60 ticks.
  std::string Window(const std::vector<int>& busy, const std::vector<int>& answering = {}) {
    for (const int id : {2, 3, 4, 5}) peers_.OnMessage(ReplicaId(id));
    int first = 0, last = 0;
    for (int tick = 1; tick <= (leadership_.leader == ReplicaId(1) ? 60 : 1'010); ++tick) {
      for (const int id : busy) ++notices_[id];
      for (const int id : answering) peers_.OnMessage(ReplicaId(id));
      if (Restarts(1)) last = tick;
      if (first == 0) first = last;
    }
    return first == 0 ? "never" : std::to_string(first) + "-" + std::to_string(last);
  }

  GroupOptions options_;
  std::map<std::uint64_t, std::uint64_t> notices_;
  consensus::Membership members_;
  consensus::Leadership leadership_{consensus::Role::kFollower, {}, ReplicaId(2), true};
  BusyPeers peers_{options_};
};

TEST_F(BusyPeersTest, FollowerWaitsForBusyLeaderFromMissedHeartbeatUntilTenSeconds) {
  EXPECT_EQ(Window({2}), "6-999");
  EXPECT_EQ(Window({3}), "never");
  peers_.OnLeaderResigned();
  EXPECT_EQ(Window({2}), "never");
  peers_.OnNewLeadership();
  EXPECT_EQ(Window({2}), "6-999");
}

TEST_F(BusyPeersTest, OnlyRisingNoticeCountRestartsTimers) {
  EXPECT_FALSE(Restarts(10));
  notices_[2] = 5;
  EXPECT_FALSE(Restarts(0));
  EXPECT_TRUE(Restarts(1));
  EXPECT_FALSE(Restarts(1));
  notices_[2] = 0;
  EXPECT_FALSE(Restarts(1));
  notices_[2] = 1;
  EXPECT_TRUE(Restarts(1));
  leadership_.leader.reset();
  EXPECT_EQ(Window({2}), "never");
}

TEST_F(BusyPeersTest, LeaderWaitsForBusyVotersOnlyWhileQuorumIsAlive) {
  leadership_.leader = ReplicaId(1);
  EXPECT_EQ(Window({}), "never");
  EXPECT_EQ(Window({2}), "1-30");
  EXPECT_EQ(Window({2, 3}), "1-60");
  EXPECT_EQ(Window({2}, {3}), "1-60");
  members_.outgoing = {ReplicaId(6)};
  EXPECT_EQ(Window({2, 3}), "never");
  EXPECT_EQ(Window({6}, {2, 3}), "1-60");
}

TEST_F(BusyPeersTest, FollowerToleratesPauseOfLinkedEstablishedLeader) {
  options_.pause_tolerance_ns = 50 * options_.tick_ns;
  EXPECT_EQ(Window({}), "never");
  peers_.SetLinked(ReplicaId(2), true);
  EXPECT_EQ(Window({}), "16-49");
  leadership_.established = false;
  EXPECT_EQ(Window({}), "never");
  leadership_.established = true;
  peers_.OnLeaderResigned();
  EXPECT_EQ(Window({}), "never");
}

TEST_F(BusyPeersTest, LeaderToleratesPauseOnlyIfPausedVotersCompleteQuorum) {
  leadership_.leader = ReplicaId(1);
  options_.pause_tolerance_ns = 50 * options_.tick_ns;
  peers_.SetLinked(ReplicaId(2), true);
  EXPECT_EQ(Window({}), "never");
  EXPECT_EQ(Window({}, {3}), "16-49");
  EXPECT_EQ(Window({}, {3, 4}), "never");
}

}  // namespace
}  // namespace quorate::replica
