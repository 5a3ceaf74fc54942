// Tests the decisions that GroupBackend makes locally: the quota, the quorum checks for membership changes, when a
// request may be answered, and how failures map to errors. The group is a fake that applies at once or fails on demand.
#include "host/group_backend.h"

#include <gtest/gtest.h>

#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "coord/errors.h"
#include "host/member_testing.h"

namespace quorate::host {
namespace {

const std::string kNoSpace = "etcdserver: mvcc: database space exceeded";
const std::string kUnhealthy = "etcdserver: unhealthy cluster";
const std::string kNotInSync = "etcdserver: can only promote a learner member which is in sync with leader";

TEST(GroupBackendTest, AlarmIsRaisedEachTimeTheQuotaIsReached) {
  TestMember member;
  const coord::Alarm alarm{kSelf, coord::AlarmType::kNoSpace};
  for (int round = 0; round < 3; ++round) {
    EXPECT_EQ(member.ProposeAndWait(TestMember::Put("a", 40'000)), "ok") << round;
    EXPECT_EQ(member.ProposeAndWait(TestMember::Put("b", 40'000)), "ok") << round;
    EXPECT_TRUE(member.machine->alarms().empty()) << round;
    EXPECT_EQ(member.ProposeAndWait(TestMember::Put("c", 40'000)), kNoSpace) << round;
    EXPECT_EQ(member.machine->alarms(), std::vector{alarm}) << round;
    EXPECT_EQ(member.ProposeAndWait(TestMember::Put("d", 1)), kNoSpace) << "while the alarm stands";
    EXPECT_EQ(member.ProposeAndWait(coord::DeleteRangeRequest{"a", "z", false}), "ok");
    EXPECT_EQ(member.ProposeAndWait(coord::CompactRequest{member.machine->revision()}), "ok");
    EXPECT_EQ(member.ProposeAndWait(coord::AlarmRequest{false, alarm}), "ok");
  }
}

// Leaves 80,000 bytes of compacted history, which the member removes as soon as its executor runs.
void CompactWithoutRemoving(TestMember& member) {
  for (const char* key : {"a", "b"}) EXPECT_EQ(member.ProposeAndWait(TestMember::Put(key, 40'000)), "ok");
  EXPECT_EQ(member.ProposeAndWait(coord::DeleteRangeRequest{"a", "z", false}), "ok");
  member.group.ApplyCommand(coord::EncodeCommand({{}, coord::CompactRequest{member.machine->revision()}}));
  ASSERT_NE(member.machine->stats().keyspace.compaction_backlog, 0u);
}

TEST(GroupBackendTest, PutBeforeCompactedHistoryIsRemovedIsRefusedWithoutAnAlarm) {
  TestMember member;
  CompactWithoutRemoving(member);
  EXPECT_EQ(member.ProposeAndWait(TestMember::Put("c", 40'000)), kNoSpace);
  EXPECT_TRUE(member.machine->alarms().empty());
  EXPECT_EQ(member.ProposeAndWait(TestMember::Put("c", 40'000)), "ok");
}

TEST(GroupBackendTest, ZnodeWriteBeforeCompactedHistoryIsRemovedIsRefusedWithoutAnAlarm) {
  TestMember member;
  CompactWithoutRemoving(member);
  const std::uint64_t znodes = member.machine->contents().znodes;
  const coord::ZnodeOp create{.type = coord::ZnodeOp::Type::kCreate, .path = "/big", .data = std::string(40'000, 'v')};
  member.ProposeAndWait(coord::WriteZnodes{{create}});
  EXPECT_EQ(member.machine->contents().znodes, znodes);
  EXPECT_TRUE(member.machine->alarms().empty());
}

TEST(GroupBackendTest, ConcurrentPutsThatExceedTheQuotaSucceedAndRaiseTheAlarm) {
  TestMember member;
  std::vector<std::shared_ptr<std::string>> results;
  for (const char* key : {"a", "b", "c"}) results.push_back(member.ProposeAsync(TestMember::Put(key, 40'000)));
  member.executor.RunFor(kSecond);
  for (const auto& result : results) EXPECT_EQ(*result, "ok");
  EXPECT_EQ(member.machine->alarms().size(), 1u);
}

TEST(GroupBackendTest, RemovingTheQuotaDuringAPutRaisesNoAlarm) {
  TestMember member;
  const std::shared_ptr<std::string> result = member.ProposeAsync(TestMember::Put("a", 10));
  member.backend.set_quota_bytes(0);
  member.executor.RunFor(kSecond);
  EXPECT_EQ(*result, "ok");
  EXPECT_TRUE(member.machine->alarms().empty());
}

TEST(GroupBackendTest, WithAuthEnabledClientsAreCheckedAndInternalCommandsPass) {
  TestMember member;
  EXPECT_EQ(member.ProposeAndWait(coord::AddUser{"root", "hash", false}), "ok");
  EXPECT_EQ(member.ProposeAndWait(coord::GrantRole{"root", "root"}), "ok");
  EXPECT_EQ(member.ProposeAndWait(coord::AddUser{"ann", "hash", false}), "ok");
  EXPECT_EQ(member.ProposeAndWait(coord::AuthEnable{}), "ok");
  const std::uint64_t revision = member.machine->auth().revision();
  EXPECT_EQ(member.ProposeAndWait(TestMember::Put("k", 1), coord::Identity()), "etcdserver: user name is empty");
  EXPECT_EQ(member.ProposeAndWait(TestMember::Put("k", 1), coord::Identity{"ann", revision}),
            "etcdserver: permission denied");
  EXPECT_EQ(member.ProposeAndWait(TestMember::Put("k", 1), coord::Identity{"root", revision - 1}),
            "etcdserver: revision of auth store is old");
  EXPECT_EQ(member.ProposeAndWait(TestMember::Put("k", 90'000), coord::Identity{"root", revision}), "ok");
  EXPECT_EQ(member.ProposeAndWait(TestMember::Put("k", 90'000), coord::Identity{"root", revision}), kNoSpace);
  EXPECT_EQ(member.machine->alarms().size(), 1u) << "the alarm is raised in nobody's name";
}

TEST(GroupBackendTest, DeleteIsAcceptedOverTheQuota) {
  TestMember member;
  for (const char* key : {"a", "b", "c"}) member.ProposeAsync(TestMember::Put(key, 40'000));
  member.executor.RunFor(kSecond);
  EXPECT_EQ(member.ProposeAndWait(coord::DeleteRangeRequest{"a", "", false}), "ok");
}

TEST(GroupBackendTest, EachProposalFailureMapsToItsErrorAndAmbiguity) {
  struct Case {
    replica::Fate fate;
    const char* message;
    bool may_have_happened;
  };
  const Case cases[] = {
      {replica::Fate::kTimedOut, "etcdserver: request timed out", true},
      {replica::Fate::kNoLeader, "etcdserver: request timed out", false},
      {replica::Fate::kLeaderLost, "etcdserver: request timed out, possibly due to previous leader failure", true},
      {replica::Fate::kOverloaded, "etcdserver: too many requests", false},
      {replica::Fate::kNoRoom, "quorate: the disk is full: nothing is written until there is room again", false},
      {replica::Fate::kNotReady, "etcdserver: not ready: this member is loading a snapshot", false},
      {replica::Fate::kRefused, "etcdserver: the change is not possible now", false},
  };
  TestMember member;
  for (const Case& one : cases) {
    member.group.fate = one.fate;
    Status written, read;
    member.backend.Propose({}, {{}, TestMember::Put("k", 1)}, [&](const auto& answer) { written = answer.status(); });
    member.backend.ReadBarrier({}, [&](const Status& status) { read = status; });
    member.executor.RunDue();
    EXPECT_EQ(written.message(), one.message);
    EXPECT_EQ(read.message(), one.message);
    EXPECT_EQ(coord::MayHaveHappened(written), one.may_have_happened) << one.message;
  }
}

// Callers retry after a failed Result, but treat a failed outcome as the command's final answer.
TEST(GroupBackendTest, LateCommandOfAFormerLeaderFailsLikeALostProposal) {
  TestMember member;
  const auto put_as = [&member](std::uint64_t ballot) {
    consensus::Leadership leadership = member.group.current_status.leadership;
    leadership.may_come_late = true;
    leadership.ballot = {ballot, kSelf};
    member.machine->OnLeadership(leadership, member.clock.now_ns);
    Status status = Status::Internal("not answered");
    member.backend.Propose({}, {{}, TestMember::Put("k", 1)}, [&](const auto& answer) { status = answer.status(); });
    member.executor.RunDue();
    return status;
  };
  EXPECT_TRUE(put_as(2).ok());
  EXPECT_EQ(put_as(1), coord::errors::LeaderLost());
}

TEST(GroupBackendTest, MembershipChangeThatEndangersTheQuorumIsRefused) {
  const ReplicaId learner(4);
  const ReplicaId other(5);
  const std::vector<std::string> url = {"http://h5:2380"};
  struct Case {
    const char* description;
    std::set<ReplicaId> linked;
    coord::CommandBody change;
    std::string expected;
  };
  const Case cases[] = {
      {"a voter comes", {ReplicaId(2), ReplicaId(3)}, coord::AddMember{other, url, false}, "ok"},
      {"a voter comes, one is away", {ReplicaId(2)}, coord::AddMember{other, url, false}, kUnhealthy},
      {"a learner comes, one is away", {ReplicaId(3)}, coord::AddMember{other, url, true}, kUnhealthy},
      {"who is away is replaced", {ReplicaId(2)}, coord::ReplaceMember{ReplicaId(3), other, url}, "ok"},
      {"another than who is away is replaced",
       {ReplicaId(2)},
       coord::ReplaceMember{ReplicaId(2), other, url},
       kUnhealthy},
      {"one leaves", {ReplicaId(2), ReplicaId(3)}, coord::RemoveMember{ReplicaId(3)}, "ok"},
      {"who is away leaves", {ReplicaId(2)}, coord::RemoveMember{ReplicaId(3)}, "ok"},
      {"another than who is away leaves", {ReplicaId(3)}, coord::RemoveMember{ReplicaId(3)}, kUnhealthy},
      {"this one leaves, one is away", {ReplicaId(3)}, coord::RemoveMember{kSelf}, kUnhealthy},
      {"this one leaves", {ReplicaId(2), ReplicaId(3)}, coord::RemoveMember{kSelf}, "ok"},
      {"a learner leaves, one is away", {ReplicaId(3)}, coord::RemoveMember{learner}, "ok"},
  };
  for (const Case& one : cases) {
    TestMember member;
    member.AddLearner(learner);
    for (const ReplicaId peer : {ReplicaId(2), ReplicaId(3)}) {
      if (!one.linked.contains(peer)) DisconnectPeer(member.peers, peer);
    }
    EXPECT_EQ(member.ProposeAndWait(one.change), one.expected) << one.description;
  }
}

TEST(GroupBackendTest, LearnerIsPromotedOnceItHasCaughtUp) {
  const ReplicaId learner(4);
  TestMember member;
  member.AddLearner(learner);
  ConnectPeer(member.peers, learner);
  EXPECT_EQ(member.ProposeAndWait(coord::PromoteMember{learner}), kNotInSync) << "the leader knows how far it is";
  member.caught_up = {learner};
  EXPECT_EQ(member.ProposeAndWait(coord::PromoteMember{learner}), "ok");

  TestMember follower;
  follower.AddLearner(learner);
  follower.group.current_status.leadership.role = consensus::Role::kFollower;
  follower.caught_up = {learner};
  EXPECT_EQ(follower.ProposeAndWait(coord::PromoteMember{learner}), kNotInSync) << "elsewhere it has to be reached";
  ConnectPeer(follower.peers, learner);
  EXPECT_EQ(follower.ProposeAndWait(coord::PromoteMember{learner}), "ok");
}

TEST(GroupBackendTest, RemovalCompletesOnceTheMemberIsNoLongerAVoter) {
  TestMember member;
  const auto result = member.ProposeAsync(coord::RemoveMember{ReplicaId(3)});
  member.executor.RunFor(kSecond);
  EXPECT_EQ(*result, "not answered");
  member.group.members.voters.pop_back();
  member.group.members.outgoing = {ReplicaId(1), ReplicaId(2), ReplicaId(3)};
  member.executor.RunFor(kSecond);
  EXPECT_EQ(*result, "not answered") << "the old majority counts as long as the change is a joint one";
  member.group.members.outgoing.clear();
  member.executor.RunFor(kSecond / 10);
  EXPECT_EQ(*result, "ok");

  TestMember slow;
  const auto slow_result = slow.ProposeAsync(coord::RemoveMember{ReplicaId(3)});
  slow.executor.RunFor(3 * kSecond);
  EXPECT_EQ(*slow_result, "not answered");
  slow.executor.RunFor(2 * kSecond);
  EXPECT_EQ(*slow_result, "ok") << "before the client gives up";
}

TEST(GroupBackendTest, WithoutAMemberTableMembersComeFromTheFlags) {
  TestMember member(coord::kFeatureLevelMin);
  member.group.ApplyCommand(
      coord::EncodeCommand({{}, coord::PublishMember{ReplicaId(2), "n2", {"http://h2:2380"}, {"http://c2:2379"}}}));
  const std::vector<coord::MemberInfo> members = member.backend.members();
  ASSERT_EQ(members.size(), 3u);
  EXPECT_EQ(members[1].client_urls, std::vector<std::string>{"http://c2:2379"}) << "with what they have said since";
}

TEST(GroupBackendTest, LeadershipTransfersOnlyToVoters) {
  TestMember member;
  member.AddLearner(ReplicaId(4));
  const auto move = [&](ReplicaId to) {
    std::string result = "not answered";
    member.backend.MoveLeader({}, to, [&](const Status& status) { result = status.ok() ? "ok" : status.message(); });
    member.executor.RunDue();
    return result;
  };
  const std::string bad = "etcdserver: bad leader transferee";
  EXPECT_EQ(move(ReplicaId(4)), bad);
  EXPECT_EQ(move(ReplicaId(9)), bad);
  EXPECT_EQ(move(kSelf), "ok");
  EXPECT_FALSE(member.group.transferred_to);
  EXPECT_EQ(move(ReplicaId(2)), "ok");
  EXPECT_EQ(member.group.transferred_to, ReplicaId(2));
  member.group.fate = replica::Fate::kTimedOut;
  EXPECT_EQ(move(ReplicaId(2)), "etcdserver: request timed out, leader transfer took too long");
  member.group.fate = replica::Fate::kRefused;
  EXPECT_EQ(move(ReplicaId(2)), bad);
  member.group.current_status.leadership.role = consensus::Role::kFollower;
  EXPECT_EQ(move(ReplicaId(2)), "etcdserver: not leader");
}

TEST(GroupBackendTest, LocalMemberIsListedWithItsUrlsBeforeTheyArePublished) {
  for (const std::uint32_t level : {coord::kFeatureLevelMin, coord::kFeatureLevelMax}) {
    TestMember member(level);
    const std::vector<coord::MemberInfo> listed = member.backend.members();
    ASSERT_EQ(listed.size(), 3u);
    EXPECT_EQ(listed[0], (coord::MemberInfo{kSelf, "n1", {"http://h1:2380"}, {"http://a:2379"}, false}));
    EXPECT_EQ(listed[1], (coord::MemberInfo{ReplicaId(2), "n2", {"http://h2:2380"}, {}, false}));
  }
}

TEST(GroupBackendTest, ClosingASnapshotDownloadFreesItsSlot) {
  TestMember member;
  std::vector<std::unique_ptr<coord::SnapshotDownload>> open;
  for (int round = 0; round < 3; ++round) {
    for (int i = 0; i < 8; ++i) {
      Result<std::unique_ptr<coord::SnapshotDownload>> one = member.backend.OpenSnapshot(coord::SnapshotFormat::kEtcd);
      ASSERT_TRUE(one.ok()) << round << " " << i << one.status().message();
      open.push_back(*std::move(one));
    }
    EXPECT_EQ(member.backend.OpenSnapshot(coord::SnapshotFormat::kEtcd).status().code(),
              StatusCode::kResourceExhausted);
    open.clear();
  }
  member.group.current_status.installing = true;
  EXPECT_EQ(member.backend.OpenSnapshot(coord::SnapshotFormat::kEtcd).status().code(), StatusCode::kUnavailable);
}

TEST(GroupBackendTest, SnapshotDownloadIsRefusedWhileAnInstallIsAboutToBegin) {
  TestMember member;  // Its group has no snapshot metadata.
  ASSERT_FALSE(member.group.installing());
  EXPECT_EQ(member.backend.OpenSnapshot(coord::SnapshotFormat::kOurs).status().code(), StatusCode::kUnavailable);
}

}  // namespace
}  // namespace quorate::host
