#include "host/hand_over.h"

#include <gtest/gtest.h>

#include "base/time_units.h"
#include "host/member_testing.h"

namespace quorate::host {
namespace {

TEST(HandOverTest, TransfersToTheSuccessorAndCompletesEvenOnFailure) {
  TestMember member;
  const auto transfer_completes = [&member] {
    bool done = false;
    HandOver(member.group, member.executor, member.clock, kSecond, [&done] { done = true; });
    EXPECT_FALSE(done) << "called from inside the call";
    member.executor.RunDue();
    return done;
  };
  EXPECT_TRUE(transfer_completes()) << "there is nobody to ask";
  EXPECT_FALSE(member.group.transferred_to.has_value());
  member.group.successor = ReplicaId(2);
  EXPECT_TRUE(transfer_completes());
  EXPECT_EQ(member.group.transferred_to, ReplicaId(2));
  member.group.fate = replica::Fate::kTimedOut;
  EXPECT_TRUE(transfer_completes());
}

}  // namespace
}  // namespace quorate::host
