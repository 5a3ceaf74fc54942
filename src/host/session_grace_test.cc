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
  LeaderWithSessions() {
    group.peers[ReplicaId(2)].match = LogIndex(99);
    group.peers[kLostMember].match = LogIndex(5);
    ProposeAsync(coord::OpenZnodeSession{kGracedSession, 10'000, "password"});
    ProposeAsync(coord::LeaseGrantRequest{1, 10});
  }
  bool SessionIsAlive() const { return machine->LastSequence(kGracedSession).has_value(); }

  Housekeeping housekeeping{ThreeMemberOptions(), backend, catch_up_state, executor, clock, [] {}};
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
      leader.linked.erase(kLostMember);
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

TEST(SessionGraceTest, FlappingMemberCannotKeepASessionAlive) {
  LeaderWithSessions leader;
  for (int second = 0; second < 24; ++second) {
    if (leader.linked.erase(kLostMember) == 0) leader.linked.insert(kLostMember);
    leader.AdvanceTime(kSecond);
  }
  EXPECT_FALSE(leader.SessionIsAlive());
}

}  // namespace
}  // namespace quorate::host
