#include "pod/resizing.h"

#include <gtest/gtest.h>

#include "pod/cluster_record.h"

namespace quorate::cli::kubernetes {
namespace {

struct ResizingTest : ::testing::Test {
  using Changes = std::vector<MemberChange>;
  static ReplicaId IdOf(int ordinal) { return ReplicaId(100 + static_cast<std::uint64_t>(ordinal)); }
  static MemberChange Removal(int ordinal) { return {ordinal, IdOf(ordinal), ReplicaId()}; }
  void AddMembers(int members, const std::set<int>& unreachable = {}) {
    for (int ordinal = 0; ordinal < members; ++ordinal) {
      pods[ordinal] = IdOf(ordinal);
      state.members[IdOf(ordinal)] = names.PeerAddress(ordinal);
      state.voters.insert(IdOf(ordinal));
      if (!unreachable.contains(ordinal)) state.connected.insert(IdOf(ordinal));
    }
  }
  Changes ChangesForReplicas(int replicas) const { return DueMemberChanges(state, names, replicas, pods); }

  PodNames names = *PodNames::Parse("my-set-0", {"my-set-0.peers.svc", 2380});
  MembershipState state;
  std::map<int, ReplicaId> pods;
};

TEST_F(ResizingTest, NoRemovalForUnreachableOrNonPodMemberOrZeroReplicas) {
  AddMembers(3, {2});
  state.members[IdOf(7)] = {"my-set-7.elsewhere.svc", 2380};
  EXPECT_EQ(ChangesForReplicas(3), Changes());
  EXPECT_EQ(ChangesForReplicas(0), Changes());
}

TEST_F(ResizingTest, ScaleDownRemovesUnreachableFirstAndOneAtATime) {
  AddMembers(5, {3});
  EXPECT_EQ(ChangesForReplicas(3), (Changes{Removal(3), Removal(4)}));
  state.members.erase(IdOf(3));
  EXPECT_EQ(ChangesForReplicas(3), Changes());
  state.voters.erase(IdOf(3));
  EXPECT_EQ(ChangesForReplicas(3), Changes{Removal(4)});
}

TEST_F(ResizingTest, LastVoterIsNotRemovedWhileLearnerCatchesUp) {
  AddMembers(2);
  state.voters.erase(IdOf(0));
  EXPECT_EQ(ChangesForReplicas(1), Changes());
}

TEST_F(ResizingTest, NewPodIdReplacesOnlyUnreachableMemberAndOnlyOnce) {
  AddMembers(3, {2});
  pods = {{1, IdOf(11)}, {2, IdOf(12)}, {3, IdOf(13)}};
  EXPECT_EQ(ChangesForReplicas(3), (Changes{{2, IdOf(2), IdOf(12)}}));
  state.removed.insert(IdOf(12));
  EXPECT_EQ(ChangesForReplicas(4), (Changes{{3, ReplicaId(), IdOf(13)}}));
}

TEST_F(ResizingTest, RecordRoundTripsAndMalformedValueFailsToDecode) {
  AddMembers(2);
  const ClusterRecord record{"", ClusterId(7), {ClusterId(5), ClusterId(6)}, pods, state.members, {IdOf(3)}};
  RecordData data = EncodeRecord(record, names);
  data["note"] = "somebody's";
  EXPECT_EQ(*DecodeRecord(data, names), record);
  for (const char* key : {"cluster", "replaces", "members", "removed", "my-set-1"}) {
    for (const char* value : {"0", "yes", "=", "a:1"})
      EXPECT_FALSE(DecodeRecord({{key, value}}, names).ok()) << key << value;
  }
}

TEST_F(ResizingTest, NameThatIsNotAStatefulSetPodIsRejected) {
  for (const std::string name : {"n1", "7", "q-", "q-01", "q-x", "a/b-0", "q-99999999999"}) {
    EXPECT_FALSE(PodNames::Parse(name, {name + ".peers", 2380}).ok()) << name;
  }
  EXPECT_FALSE(PodNames::Parse("q-1", {"q-10.peers", 2380}).ok());
}

}  // namespace

}  // namespace quorate::cli::kubernetes
