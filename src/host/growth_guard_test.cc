#include "host/growth_guard.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "coord/consul/operations.h"
#include "coord/errors.h"
#include "host/member_testing.h"

namespace quorate::host {
namespace {

using coord::consul::Op;
using coord::consul::Verb;

// Has one letter for each voter: 'm' lacks memory, 'd' lacks disk space, '-' is unreachable, and '+' has capacity.
void SetVoters(TestMember& member, const std::string& states) {
  member.backend.growth_guard().SetCapacities([states](ReplicaId voter) {
    const char state = states.at(voter.value - 1);
    return NodeCapacity{.is_reachable = state != '-', .lacks_memory = state == 'm', .lacks_disk_space = state == 'd'};
  });
}

coord::ChangeConsul ConsulChange(const coord::consul::Operation& operation) {
  return coord::consul::EncodeOperations({operation});
}

TEST(GrowthGuardTest, GrowthIsRefusedUnlessAReachableMajorityHasCapacity) {
  const std::string no_memory = coord::errors::NoSpace().message(), no_disk_space = coord::errors::DiskFull().message();
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"+++", "ok"},      {"m++", "ok"},      {"++d", "ok"},      {"+--", "ok"},         {"mm+", no_memory},
      {"+mm", no_memory}, {"m+-", no_memory}, {"md+", no_memory}, {"ddd", no_disk_space}};
  for (const auto& [states, expected] : cases) {
    TestMember member;
    SetVoters(member, states);
    EXPECT_EQ(member.ProposeAndWait(TestMember::Put("key", 1)), expected) << states;
    EXPECT_TRUE(member.machine->alarms().empty()) << states;
  }
}

TEST(GrowthGuardTest, FullGroupStillGrantsRenewsDeletesAndCompacts) {
  TestMember member;
  ASSERT_EQ(member.ProposeAndWait(TestMember::Put("key", 1)), "ok");
  SetVoters(member, "mmm");

  const std::vector<coord::CommandBody> allowed = {coord::LeaseGrantRequest{7, 60},
                                                   coord::LeaseRenewRequest{7},
                                                   coord::OpenSessionRequest{SessionId(8), 10'000},
                                                   coord::DeleteRangeRequest{"a", "z", false},
                                                   coord::CompactRequest{member.machine->revision()},
                                                   ConsulChange(Op(Verb::kSet, coord::consul::Session{"id"})),
                                                   ConsulChange(Op(Verb::kDeleteTree, coord::consul::Entry{"a"}))};
  for (const coord::CommandBody& body : allowed) EXPECT_EQ(member.ProposeAndWait(body), "ok") << body.index();
  EXPECT_EQ(member.ProposeAndWait(ConsulChange(Op(Verb::kSet, coord::consul::Entry{"a"}))),
            coord::errors::NoSpace().message());

  member.backend.growth_guard().SetCapacities(nullptr);
  EXPECT_EQ(member.ProposeAndWait(TestMember::Put("key", 1)), "ok");
}

TEST(GrowthGuardTest, SpaceBelowItsShareKeepsWritingOnFullNodes) {
  for (const bool lacks_memory : {true, false}) {
    TestMember member;
    ASSERT_EQ(member.ProposeAndWait(TestMember::Put("key", 1)), "ok");
    for (const std::uint64_t share_bytes : {1 << 20, 1}) {
      member.backend.growth_guard().SetCapacities([=](ReplicaId) {
        return NodeCapacity{true, lacks_memory, !lacks_memory, share_bytes, share_bytes};
      });
      EXPECT_EQ(member.ProposeAndWait(TestMember::Put("key", 1)) == "ok", share_bytes != 1) << lacks_memory;
    }
  }
}

TEST(GrowthGuardTest, FullGroupWithManyLeasesGrantsNoMoreButStillRenews) {
  TestMember member;
  member.backend.set_quota_bytes(0);
  for (std::int64_t id = 1; id <= 20'000; ++id)
    member.group.ApplyCommand(coord::EncodeCommand({{}, coord::LeaseGrantRequest{id, 60}}));
  SetVoters(member, "mmm");

  EXPECT_EQ(member.ProposeAndWait(coord::LeaseGrantRequest{30'000, 60}), coord::errors::NoSpace().message());
  EXPECT_EQ(member.ProposeAndWait(coord::LeaseRenewRequest{7}), "ok");
}

TEST(GrowthGuardTest, RestoreThatExceedsTheQuotaRaisesNoAlarm) {
  TestMember member;
  const coord::consul::Note part{"id", std::string(2 * kQuota, 'x')};
  EXPECT_EQ(member.ProposeAndWait(ConsulChange(Op(Verb::kStage, part))), coord::errors::NoSpace().message());
  EXPECT_EQ(member.ProposeAndWait(TestMember::Put("key", 1)), "ok");
}

TEST(GrowthGuardTest, DeletionThatNeedsMoreMemoryThanIsLeftIsRefusedButASmallerOneIsNot) {
  TestMember member;
  for (int batch = 0; batch < 300; ++batch) {
    coord::TxnRequest txn;
    for (int i = 0; i < 100; ++i)
      txn.success.emplace_back(TestMember::Put(std::to_string(10'000 + 100 * batch + i), 1));
    member.group.ApplyCommand(coord::EncodeCommand({{}, txn}));
  }
  const auto memory_left = std::make_shared<std::atomic<std::uint64_t>>(0);
  const GrowthGuard guard(memory_left);
  const auto allows = [&](const char* key, const char* end) {
    return guard.Check(coord::DeleteRangeRequest{key, end, false}, member.group.membership(), *member.machine, 0)
        .refusal.ok();
  };

  EXPECT_FALSE(allows("0", "9"));
  EXPECT_TRUE(allows("10", "15"));
  *memory_left = 100 << 20;
  EXPECT_TRUE(allows("0", "9"));
}

}  // namespace
}  // namespace quorate::host
