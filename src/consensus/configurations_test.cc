#include "consensus/configurations.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "base/codec.h"
#include "consensus/meta_codec.h"
#include "consensus/options.h"

namespace quorate::consensus {
namespace {

class MembershipRulesTest : public testing::Test {
 protected:
  static constexpr ReplicaId kA{1}, kB{2}, kC{3};
  const Membership old_{{kB}, {}, {}}, joint_{{kA}, {kB}, {kC}}, new_{{kA}, {}, {kC}};
};

TEST_F(MembershipRulesTest, VotersChangeOnlyThroughAJointConfiguration) {
  const auto follow = [](const Membership& first, const std::vector<Membership>& changes) {
    std::vector<Entry> entries(1);
    for (const Membership& next : changes)
      entries.push_back({{}, {}, EntryKind::kMembership, {}, EncodeChange({next, {}})});
    return ChangesFollow(first, entries);
  };
  EXPECT_TRUE(follow(old_, {joint_, new_}));
  EXPECT_TRUE(follow({}, {new_}));
  EXPECT_FALSE(follow(old_, {new_}));
  EXPECT_FALSE(follow(old_, {joint_, old_}));
  EXPECT_FALSE(follow(new_, {joint_}));
  EXPECT_FALSE(Follows(joint_, {{kC}, {kA}, {}}));
}

TEST_F(MembershipRulesTest, TruncateAndReleaseKeepTheConfigurationAtTheirIndex) {
  Configurations history(LogIndex(), old_);
  history.Append(LogIndex(3), {joint_, {}});
  history.Append(LogIndex(5), {new_, {}});
  history.TruncateAfter(LogIndex(5));
  history.ReleaseUpto(LogIndex(4));
  EXPECT_EQ(history.At(LogIndex(4)), joint_);
  EXPECT_EQ(history.Everyone(), (std::vector{kA, kB, kC}));
  history.ReleaseUpto(LogIndex(5));
  EXPECT_EQ(history.Everyone(), (std::vector{kA, kC}));
  history.Reset(LogIndex(9), old_);
  EXPECT_EQ(history.Everyone(), std::vector{kB});
}

TEST_F(MembershipRulesTest, RecoveryPrefersTheSnapshotAndRejectsDamagedMembers) {
  const auto recover = [this](const Membership& members) {
    return RecoverConfigurations(old_, {{}, {0, LogIndex(4), {}, members}, {}, {}});
  };
  EXPECT_EQ(recover(new_).value().latest(), new_);
  for (const Membership& bad : {Membership{{kA, kA}, {}, {}}, {{kA}, {kC, kB}, {}}, {{kA}, {}, {ReplicaId()}}}) {
    EXPECT_EQ(recover(bad).status().code(), StatusCode::kDataLoss);
  }
}

TEST_F(MembershipRulesTest, InitialMembersMayBeEmptyButNotJoint) {
  EXPECT_TRUE(CheckMembers({}, "initial").ok());
  EXPECT_EQ(CheckMembers(joint_, "initial").message(), "initial.outgoing must be empty");
}

TEST_F(MembershipRulesTest, AppliedLogIsCachedOnlyIfThereAreOtherMembers) {
  EXPECT_EQ(LogCacheBytes({}, old_), 0u);
  for (const Membership& members : {new_, {{kA, kB}, {}, {}}, {{kA}, {kB}, {}}}) {
    EXPECT_EQ(LogCacheBytes({}, members), Options().log_cache_bytes);
  }
}

TEST_F(MembershipRulesTest, SnapshotMetaWithJointMembersHasAFixedEncoding) {
  const SnapshotMeta meta{7, LogIndex(6), {5, ReplicaId(4)}, joint_};
  Writer writer;
  PutSnapshotMeta(meta, &writer);
  const std::string encoded = std::move(writer).Take();
  EXPECT_EQ(encoded, "\7\6\5\4\1\1\1\2\1\3");
  Reader reader(encoded);
  EXPECT_EQ(GetSnapshotMeta(&reader), meta);
}

}  // namespace
}  // namespace quorate::consensus
