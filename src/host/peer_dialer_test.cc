// Tests which peers a member dials and stores in its data directory while the member table changes.
#include "host/membership/peer_dialer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <vector>

#include "host/member_testing.h"

namespace quorate::host {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

TEST(PeerDialerTest, LinksAndFileTrackTheMemberTableUntilSelfIsRemoved) {
  const ReplicaId two(2), three(3), four(4);
  TestMember member;
  std::vector<ReplicaId> dialled, removed, written;
  const auto ids = [](const members::MemberList& list) {
    std::vector<ReplicaId> out;
    for (const coord::MemberInfo& info : list) out.push_back(info.id);
    return out;
  };
  members::PeerDialer table(kSelf, member.machine->members(), member.group, *member.machine, member.catch_up_state,
                            member.executor,
                            {[&](const members::MemberList& peers, const std::vector<ReplicaId>& removed_ids) {
                               dialled = ids(peers);
                               removed = removed_ids;
                               return Status::Ok();
                             },
                             [&](const members::MemberList& members) {
                               written = ids(members);
                               return Status::Ok();
                             }});
  const auto sync_table = [&] {
    table.OnApplied();
    member.executor.RunDue();
  };
  const auto remove = [&](ReplicaId id) {
    member.group.ApplyCommand(coord::EncodeCommand({{}, coord::RemoveMember{id}}));
    sync_table();
  };
  sync_table();
  EXPECT_THAT(dialled, ElementsAre(kSelf, two, three));
  EXPECT_THAT(written, ElementsAre(kSelf, two, three));
  EXPECT_THAT(removed, IsEmpty());

  member.group.current_status.leadership.leader.reset();
  member.AddLearner(four);
  sync_table();
  EXPECT_THAT(dialled, ElementsAre(kSelf, two, three)) << "who leads may know more than this member";
  member.group.current_status.leadership.leader = kSelf;
  sync_table();
  EXPECT_THAT(dialled, ElementsAre(kSelf, two, three, four));
  EXPECT_THAT(written, ElementsAre(kSelf, two, three, four));

  remove(three);
  EXPECT_THAT(dialled, ElementsAre(kSelf, two, three, four)) << "it has a vote until the group has changed";
  EXPECT_EQ(written, dialled) << "also if this member restarts";
  EXPECT_THAT(removed, ElementsAre(three));
  member.group.members.voters = {kSelf, two};
  sync_table();
  EXPECT_THAT(dialled, ElementsAre(kSelf, two, four));

  remove(kSelf);
  EXPECT_THAT(dialled, ElementsAre(kSelf, two, four));
  EXPECT_THAT(written, ElementsAre(kSelf, two, four)) << "its own last word of who it was";
}

TEST(PeerDialerTest, FailedWriteOfTheFileIsRetriedUntilItSucceeds) {
  TestMember member;
  int attempts = 0;
  members::PeerDialer table(
      kSelf, member.machine->members(), member.group, *member.machine, member.catch_up_state, member.executor,
      {[](const members::MemberList&, const std::vector<ReplicaId>&) { return Status::Ok(); },
       [&](const members::MemberList&) { return ++attempts < 3 ? Status::ResourceExhausted("full") : Status::Ok(); }});
  table.OnApplied();
  member.AdvanceTime(10 * kSecond);
  EXPECT_EQ(attempts, 3);
}

}  // namespace
}  // namespace quorate::host
