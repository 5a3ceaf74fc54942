// A member that was set back is replaced once, by a new one at its address, as soon as the cluster can decide it.
#include "node/membership/set_back_members.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "env/posix/os_random.h"
#include "host/member_testing.h"

namespace quorate::server {
namespace {

using host::kSecond;
using host::TestMember;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

constexpr ReplicaId kForgetful(3);

struct Watching {
  explicit Watching(TestMember& one) : member(one) {}
  // The entries that a tick, and another before the first one's proposal is decided, have led to.
  std::uint64_t Tick(std::uint64_t now_ns = kSecond) {
    const LogIndex before = member.machine->applied();
    replacer.Tick(now_ns);
    replacer.Tick(now_ns);
    member.executor.RunDue();
    return member.machine->applied().value - before.value;
  }
  TestMember& member;
  env::OsRandom random;
  env::PeerMemory memory;
  MemberReplacer replacer{memory, *member.machine, member.group, random};
};

TEST(SetBackMembersTest, ItIsReplacedOnceByANewMemberAtItsAddress) {
  TestMember member;
  Watching watching(member);
  EXPECT_EQ(watching.Tick(), 0u);
  EXPECT_THAT(watching.replacer.Problems(), IsEmpty());
  watching.memory.Condemn(kForgetful);
  EXPECT_THAT(watching.replacer.Problems(), ElementsAre(HasSubstr("returns under a new one by itself")));
  const std::vector<std::string> address = member.machine->members().back().peer_urls;
  member.group.fate = replica::Fate::kTimedOut;
  EXPECT_EQ(watching.Tick(), 0u);
  member.group.fate = replica::Fate::kApplied;
  EXPECT_EQ(watching.Tick(), 1u) << "what failed is tried again, and once is enough";
  std::size_t there = 0;
  for (const coord::MemberInfo& now : member.machine->members()) {
    EXPECT_NE(now.id, kForgetful);
    there += now.peer_urls == address ? 1 : 0;
  }
  EXPECT_EQ(there, 1u);
  EXPECT_EQ(member.machine->members().size(), 3u);
  EXPECT_EQ(watching.Tick(), 0u);
  EXPECT_THAT(watching.replacer.Problems(), IsEmpty());
}

TEST(SetBackMembersTest, WithoutALeaderOrATableNothingIsDecidedAndThePersonIsTold) {
  TestMember member;
  Watching watching(member);
  watching.memory.Condemn(kForgetful);
  member.group.now.leadership.leader.reset();
  for (const std::uint64_t second : {1, 3, 7, 100}) EXPECT_EQ(watching.Tick(second * kSecond), 0u);
  EXPECT_THAT(watching.replacer.Problems(), ElementsAre(HasSubstr("no majority without it")));

  TestMember old(coord::kFeatureLevelMin);
  old.group.Execute(coord::EncodeCommand({{}, coord::PublishMember{kForgetful, "n3", {"http://h3:2380"}, {}}}));
  Watching before(old);
  before.memory.Condemn(kForgetful);
  EXPECT_EQ(before.Tick(), 0u);
}

}  // namespace
}  // namespace quorate::server
