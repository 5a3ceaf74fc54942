// Tests that a rolled-back member is replaced exactly once, at the same address, as soon as the cluster can commit.
#include "lifecycle/member_replacer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>
#include <string>
#include <vector>

#include "base/time_units.h"
#include "host/member_testing.h"

namespace quorate::server {
namespace {

using host::TestMember;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

constexpr ReplicaId kRolledBackMember(3);

struct ReplacerFixture {
  explicit ReplacerFixture(TestMember& test_member) : member(test_member) {}
  // Ticks twice, the second time before the first proposal is decided. Returns the number of entries applied.
  std::uint64_t Tick(std::uint64_t now_ns = kSecond) {
    const LogIndex before = member.machine->applied();
    replacer.Tick(now_ns, linked);
    replacer.Tick(now_ns, linked);
    member.executor.RunDue();
    return member.machine->applied().value - before.value;
  }
  // Reports a loss once per second, and returns the number of entries applied meanwhile.
  std::uint64_t ReportFor(std::uint64_t duration_ns) {
    LossReport report;
    report.member = kRolledBackMember;
    std::uint64_t applied = 0;
    for (const std::uint64_t end_ns = clock_ns + duration_ns; clock_ns < end_ns; clock_ns += kSecond) {
      applied += Tick(clock_ns);
      replacer.OnLossReport(report);
    }
    return applied;
  }
  std::uint64_t clock_ns = kSecond;
  std::set<ReplicaId> linked;
  TestMember& member;
  env::IncarnationTracker memory;
  MemberReplacer replacer{memory, member.backend, [](ReplicaId) { return ReplicaId(4); }};
};

TEST(MemberReplacerTest, RolledBackMemberIsReplacedOnceAtTheSameAddress) {
  TestMember member;
  ReplacerFixture fixture(member);
  EXPECT_EQ(fixture.Tick(), 0u);
  EXPECT_THAT(fixture.replacer.Problems(), IsEmpty());
  fixture.memory.MarkRolledBack(kRolledBackMember);
  EXPECT_THAT(fixture.replacer.Problems(), ElementsAre(HasSubstr("returns under a new one by itself")));
  const std::vector<std::string> address = member.machine->members().back().peer_urls;
  member.group.fate = replica::Fate::kTimedOut;
  EXPECT_EQ(fixture.Tick(), 0u);
  member.group.fate = replica::Fate::kApplied;
  EXPECT_EQ(fixture.Tick(), 1u) << "what failed is tried again, and once is enough";
  std::size_t at_address = 0;
  for (const coord::MemberInfo& info : member.machine->members()) {
    EXPECT_NE(info.id, kRolledBackMember);
    at_address += info.peer_urls == address ? 1 : 0;
  }
  EXPECT_EQ(at_address, 1u);
  EXPECT_EQ(member.machine->members().size(), 3u);
  EXPECT_EQ(fixture.Tick(), 0u);
  EXPECT_THAT(fixture.replacer.Problems(), IsEmpty());
}

TEST(MemberReplacerTest, OnlyTheLeaderActsOnAReportAndOnlyAfterTheGracePeriod) {
  TestMember member;
  ReplacerFixture fixture(member);
  member.group.current_status.leadership.role = consensus::Role::kLeader;
  EXPECT_EQ(fixture.ReportFor(kReplacementGraceNs), 0u);
  EXPECT_THAT(fixture.replacer.Problems(), ElementsAre(HasSubstr("was set back")));

  member.group.current_status.leadership.role = consensus::Role::kFollower;
  EXPECT_EQ(fixture.ReportFor(kReplacementGraceNs), 0u);

  member.group.current_status.leadership.role = consensus::Role::kLeader;
  EXPECT_EQ(fixture.ReportFor(kReplacementGraceNs), 1u);
}

TEST(MemberReplacerTest, IntactReturnOrTheEndOfTheReportsCancelsTheReplacement) {
  TestMember member;
  ReplacerFixture fixture(member);
  member.group.current_status.leadership.role = consensus::Role::kLeader;
  EXPECT_EQ(fixture.ReportFor(kReplacementGraceNs), 0u);

  fixture.linked = {kRolledBackMember};
  EXPECT_EQ(fixture.Tick(fixture.clock_ns), 0u);
  EXPECT_THAT(fixture.replacer.Problems(), IsEmpty());

  fixture.linked.clear();
  EXPECT_EQ(fixture.ReportFor(kReplacementGraceNs), 0u);
  EXPECT_EQ(fixture.Tick(fixture.clock_ns + 5 * kSecond), 0u);
  EXPECT_EQ(fixture.Tick(fixture.clock_ns + kMinute), 0u);
  EXPECT_THAT(fixture.replacer.Problems(), IsEmpty());
}

TEST(MemberReplacerTest, WithoutALeaderOrMemberTableNothingIsProposed) {
  TestMember member;
  ReplacerFixture fixture(member);
  fixture.memory.MarkRolledBack(kRolledBackMember);
  member.group.current_status.leadership.leader.reset();
  for (const std::uint64_t second : {1, 3, 7, 100}) EXPECT_EQ(fixture.Tick(second * kSecond), 0u);
  EXPECT_THAT(fixture.replacer.Problems(), ElementsAre(HasSubstr("no majority without it")));

  TestMember old_member(coord::kFeatureLevelMin);
  old_member.group.ApplyCommand(
      coord::EncodeCommand({{}, coord::PublishMember{kRolledBackMember, "n3", {"http://h3:2380"}, {}}}));
  ReplacerFixture old_fixture(old_member);
  old_fixture.memory.MarkRolledBack(kRolledBackMember);
  EXPECT_EQ(old_fixture.Tick(), 0u);
}

}  // namespace
}  // namespace quorate::server
