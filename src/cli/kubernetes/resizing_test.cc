#include "cli/kubernetes/resizing.h"

#include <gtest/gtest.h>

#include "cli/kubernetes/record.h"

namespace quorate::cli::kubernetes {
namespace {

struct PodsTest : ::testing::Test {
  using Changes = std::vector<MemberChange>;
  static ReplicaId IdOf(int ordinal) { return ReplicaId(100 + static_cast<std::uint64_t>(ordinal)); }
  static MemberChange Goes(int ordinal) { return {ordinal, IdOf(ordinal), ReplicaId()}; }
  void Have(int members, const std::set<int>& away = {}) {
    for (int ordinal = 0; ordinal < members; ++ordinal) {
      pods[ordinal] = IdOf(ordinal);
      state.members[IdOf(ordinal)] = names.Peer(ordinal);
      state.voters.insert(IdOf(ordinal));
      if (!away.contains(ordinal)) state.reached.insert(IdOf(ordinal));
    }
  }
  Changes To(int replicas) const { return PossibleChanges(state, names, replicas, pods); }

  PodNames names = *PodNames::Of("my-set-0", {"my-set-0.peers.svc", 2380});
  MembershipState state;
  std::map<int, ReplicaId> pods;
};

TEST_F(PodsTest, NobodyGoesForBeingAwayOrSwitchedOffOrNoPod) {
  Have(3, {2});
  state.members[IdOf(7)] = {"my-set-7.elsewhere.svc", 2380};
  EXPECT_EQ(To(3), Changes());
  EXPECT_EQ(To(0), Changes());
}

TEST_F(PodsTest, TheDeadGoFirstAndOneAtATime) {
  Have(5, {3});
  EXPECT_EQ(To(3), (Changes{Goes(3), Goes(4)}));
  state.members.erase(IdOf(3));
  EXPECT_EQ(To(3), Changes());
  state.voters.erase(IdOf(3));
  EXPECT_EQ(To(3), Changes{Goes(4)});
}

TEST_F(PodsTest, NobodyGoesWhomTheMajorityNeeds) {
  Have(3, {0});
  EXPECT_EQ(To(1), Changes());
}

TEST_F(PodsTest, TheLastVoterWaitsForWhoIsStillTaught) {
  Have(2);
  state.voters.erase(IdOf(0));
  EXPECT_EQ(To(1), Changes());
}

TEST_F(PodsTest, AnEntryReplacesOnlyWhoIsSilentAndOnlyOnce) {
  Have(3, {2});
  pods = {{1, IdOf(11)}, {2, IdOf(12)}, {3, IdOf(13)}};
  EXPECT_EQ(To(3), (Changes{{2, IdOf(2), IdOf(12)}}));
  state.removed.insert(IdOf(12));
  EXPECT_EQ(To(4), (Changes{{3, ReplicaId(), IdOf(13)}}));
}

TEST_F(PodsTest, ARecordThatCannotBeReadIsNotTakenForAnEmptyOne) {
  Have(2);
  const Record record{"", ClusterId(7), {ClusterId(5), ClusterId(6)}, pods, state.members, {IdOf(3)}};
  RecordData data = EncodeRecord(record, names);
  data["note"] = "somebody's";
  EXPECT_EQ(*DecodeRecord(data, names), record);
  for (const char* key : {"cluster", "replaces", "members", "removed", "my-set-1"}) {
    for (const char* value : {"0", "yes", "=", "a:1"})
      EXPECT_FALSE(DecodeRecord({{key, value}}, names).ok()) << key << value;
  }
}

TEST_F(PodsTest, OnlyAPodOfAStatefulSetHasNames) {
  for (const std::string name : {"n1", "7", "q-", "q-01", "q-x", "a/b-0", "q-99999999999"}) {
    EXPECT_FALSE(PodNames::Of(name, {name + ".peers", 2380}).ok()) << name;
  }
  EXPECT_FALSE(PodNames::Of("q-1", {"q-10.peers", 2380}).ok());
}

}  // namespace

}  // namespace quorate::cli::kubernetes
