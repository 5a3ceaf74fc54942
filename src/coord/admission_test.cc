// Tests the order of Admission's checks: a command that breaks two rules gets the error of the earlier rule. For some
// pairs of rules no real command breaks both, so the tests use a made-up command kind.
#include "coord/admission.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "coord/space/rows.h"
#include "coord/state.h"
#include "store/engine_memory/memory_engine.h"
#include "store/executor_testing.h"

namespace quorate::coord {
namespace {

constexpr SessionId kSession(300);

class AdmissionTest : public testing::Test {
 protected:
  // Starts at the lowest feature level, with auth enabled, an active alarm and an open session.
  AdmissionTest() : state_(*State::Open({}, engine_)) {
    EXPECT_TRUE(state_->sessions.Open({kSession, 10'000}, 0).ok());
    EXPECT_TRUE(state_->auth.Execute(AddUser{"root", "hash", false}).ok());
    EXPECT_TRUE(state_->auth.Execute(GrantRole{"root", "root"}).ok());
    EXPECT_TRUE(state_->auth.Execute(AuthEnable{}).ok());
    state_->alarms.Execute({true, {ReplicaId(1), AlarmType::kCorrupt}});
    envelope_.session = kSession;
    envelope_.sequence = 1;
    envelope_.auth_revision = kServerAuthRevision;
  }

  void BreakSequence() { envelope_.sequence = 2; }
  void BreakGroup() { envelope_.group = GroupId(2); }
  void BreakPermissions() { envelope_.auth_revision = 0; }
  void BreakLevel() { kind_.level = 2; }
  void BreakAlarms() { kind_.blocked_by_corrupt_alarm = true; }
  void DeleteSpace() {
    ASSERT_TRUE(state_->spaces.SetDesiredConfig(EncodeRow(DesiredConfig{1, {MakeReplicaId(NodeId(1), 1)}, true})).ok());
  }
  void MakeCommandInternal() { kind_.auth_rule = AuthRule::kInternal; }

  std::string Refusal() { return state_->admission.Judge(envelope_, Plan(body_, kind_)).message(); }
  std::uint64_t LastSequence() { return *state_->sessions.LastSequence(kSession); }

 private:
  env::ManualExecutor executor_;
  store::MemoryStorage storage_;
  store::MemoryEngine engine_{storage_, executor_};
  const std::unique_ptr<State> state_;
  const CommandBody body_ = DeleteRangeRequest{"k", "", false};
  Envelope envelope_;
  KindRules kind_{.number = 255, .auth_rule = AuthRule::kKeyPermission};
};

constexpr char kGap[] = "quorate: command 2 of session 300 came without its predecessor: the last one was 0";
constexpr char kOtherGroup[] = "quorate: the request is for group 2, and this is group 1";
constexpr char kNobody[] = "etcdserver: user name is empty";
constexpr char kNotCapable[] = "etcdserver: not capable";
constexpr char kCorrupt[] = "etcdserver: corrupt cluster";

TEST_F(AdmissionTest, ValidCommandIsAdmittedAndAdvancesSequence) {
  EXPECT_EQ(Refusal(), "");
  EXPECT_EQ(LastSequence(), 1u);
}

TEST_F(AdmissionTest, SequenceIsCheckedBeforeGroup) {
  BreakGroup();
  EXPECT_EQ(Refusal(), kOtherGroup);
  BreakSequence();
  EXPECT_EQ(Refusal(), kGap);
  EXPECT_EQ(LastSequence(), 0u) << "neither was this session's next command";
}

TEST_F(AdmissionTest, GroupIsCheckedBeforePermissions) {
  BreakPermissions();
  BreakGroup();
  EXPECT_EQ(Refusal(), kOtherGroup);
  EXPECT_EQ(LastSequence(), 0u);
}

TEST_F(AdmissionTest, PermissionsAreCheckedBeforeFeatureLevel) {
  BreakLevel();
  BreakPermissions();
  EXPECT_EQ(Refusal(), kNobody);
  EXPECT_EQ(LastSequence(), 1u) << "it was refused, and those behind it go on";
}

TEST_F(AdmissionTest, FeatureLevelIsCheckedBeforeAlarms) {
  BreakAlarms();
  BreakLevel();
  EXPECT_EQ(Refusal(), kNotCapable);
  EXPECT_EQ(LastSequence(), 1u);
}

TEST_F(AdmissionTest, AlarmsAreCheckedLast) {
  BreakAlarms();
  EXPECT_EQ(Refusal(), kCorrupt);
  EXPECT_EQ(LastSequence(), 1u);
}

TEST_F(AdmissionTest, DeletedSpaceRefusesClientCommandButAdmitsInternalCommand) {
  DeleteSpace();
  EXPECT_EQ(Refusal(), "quorate: the space was deleted");
  MakeCommandInternal();
  EXPECT_EQ(Refusal(), "");
}

TEST_F(AdmissionTest, DeletedSpaceRefusesInternalCommandThatCorruptAlarmBlocks) {
  DeleteSpace();
  MakeCommandInternal();
  BreakAlarms();
  EXPECT_EQ(Refusal(), "quorate: the space was deleted");
}

}  // namespace
}  // namespace quorate::coord
