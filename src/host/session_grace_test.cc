#include <gtest/gtest.h>

#include "base/time_units.h"
#include "host/housekeeping.h"
#include "host/member_testing.h"

namespace quorate::host {
namespace {

constexpr SessionId kGracedSession(77);
constexpr ReplicaId kLostMember(3);

// A leader with a ZooKeeper session and a lease. Both have a timeout of 10 s, and nobody renews them.
struct LeaderWithSessions : TestMember {
  explicit LeaderWithSessions(std::uint64_t pause_tolerance_ns = 0)
      : housekeeping(OptionsWith(pause_tolerance_ns), backend, catch_up_state, executor, clock, [] {}) {
    group.peers[ReplicaId(2)].match = LogIndex(99);
    group.peers[kLostMember].match = LogIndex(5);
    ProposeAsync(coord::OpenZnodeSession{kGracedSession, 10'000, "password"});
    ProposeAsync(coord::LeaseGrantRequest{1, 10});
  }
  bool SessionIsAlive() const { return machine->LastSequence(kGracedSession).has_value(); }

  static HostOptions OptionsWith(std::uint64_t pause_tolerance_ns) {
    HostOptions options = ThreeMemberOptions();
    options.group.pause_tolerance_ns = pause_tolerance_ns;
    return options;
  }
  // Expects that the session expires within the second that begins `ns` from now.
  void ExpectExpiryAfter(std::uint64_t ns) {
    AdvanceTime(ns);
    EXPECT_TRUE(SessionIsAlive());
    AdvanceTime(kSecond);
    EXPECT_FALSE(SessionIsAlive());
  }

  Housekeeping housekeeping;
};

TEST(SessionGraceTest, WithoutMemberLossSessionExpiresAtItsDeadline) {
  LeaderWithSessions leader;
  leader.AdvanceTime(10 * kSecond + kSecond / 2);
  EXPECT_FALSE(leader.SessionIsAlive());
}

TEST(SessionGraceTest, MemberLossPostponesSessionExpiryButNotLeaseExpiry) {
  for (const bool silent : {false, true}) {
    LeaderWithSessions leader;
    leader.AdvanceTime(4 * kSecond);
    if (silent) {
      leader.group.current_status.commit = LogIndex(9);
    } else {
      DisconnectPeer(leader.peers, kLostMember);
    }
    leader.AdvanceTime(12 * kSecond + kSecond * 7 / 10);
    EXPECT_TRUE(leader.SessionIsAlive());
    EXPECT_TRUE(leader.machine->Leases().empty());
    leader.AdvanceTime(kSecond);
    EXPECT_FALSE(leader.SessionIsAlive());
  }
}

TEST(SessionGraceTest, SilentMemberInAnIdleGroupIsDetectedBeforeSessionExpiry) {
  LeaderWithSessions leader;
  leader.group.current_status.commit = LogIndex(5);
  leader.AdvanceTime(10 * kSecond + kSecond / 5);
  EXPECT_TRUE(leader.SessionIsAlive());
  leader.group.current_status.commit = LogIndex(6);  // The entry that the silent member does not acknowledge.
  leader.AdvanceTime(12 * kSecond + kSecond * 7 / 10);
  EXPECT_TRUE(leader.SessionIsAlive());
  leader.AdvanceTime(kSecond);
  EXPECT_FALSE(leader.SessionIsAlive());
}

TEST(SessionGraceTest, PauseToleranceIsAddedUnlessTheLostMembersProcessIsGone) {
  for (const bool gone : {false, true}) {
    LeaderWithSessions leader(3 * kSecond);
    leader.AdvanceTime(4 * kSecond);
    DisconnectPeer(leader.peers, kLostMember);
    leader.group.peers[kLostMember].gone = gone;
    leader.ExpectExpiryAfter((gone ? 12'700 : 15'700) * kMillisecond);
  }
}

TEST(SessionGraceTest, StallOfTheLeaderDoesNotCountAgainstASession) {
  LeaderWithSessions leader;
  leader.AdvanceTime(kSecond);
  leader.clock.now_ns += 3 * kSecond;
  leader.ExpectExpiryAfter(8'900 * kMillisecond);
}

TEST(SessionGraceTest, WaitingForAQuorumDoesNotCountAgainstASession) {
  LeaderWithSessions leader;
  leader.AdvanceTime(kSecond);
  leader.group.current_status.proposals_pending = 1;
  leader.AdvanceTime(3 * kSecond);
  leader.group.current_status.proposals_pending = 0;
  leader.ExpectExpiryAfter(8'900 * kMillisecond);
}

TEST(SessionGraceTest, RepeatedStallsCannotKeepASessionAlive) {
  LeaderWithSessions leader;
  for (int stalls = 0; stalls < 100; ++stalls) {
    leader.clock.now_ns += 250 * kMillisecond;
    leader.AdvanceTime(kSecond / 10);
  }
  EXPECT_FALSE(leader.SessionIsAlive());
}

TEST(SessionGraceTest, FlappingMemberCannotKeepASessionAlive) {
  LeaderWithSessions leader;
  for (int second = 0; second < 24; ++second) {
    if (second % 2 == 0) {
      DisconnectPeer(leader.peers, kLostMember);
    } else {
      ConnectPeer(leader.peers, kLostMember);
    }
    leader.AdvanceTime(kSecond);
  }
  EXPECT_FALSE(leader.SessionIsAlive());
}

}  // namespace
}  // namespace quorate::host
