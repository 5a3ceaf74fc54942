// The judge's order: who breaks two rules gets the earlier one's answer. Of some pairs no real command breaks both yet,
// so the kind is one that the tests make up.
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
  // At the lowest feature level, with users, an alarm and a session.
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

  void BreakTurn() { envelope_.sequence = 2; }
  void BreakGroup() { envelope_.group = GroupId(2); }
  void BreakRights() { envelope_.auth_revision = 0; }
  void BreakLevel() { kind_.level = 2; }
  void BreakAlarms() { kind_.needs_agreeing_members = true; }
  void DeleteSpace() { ASSERT_TRUE(state_->spaces.Follow(RowOf(Charter{1, {CopyId(ReplicaId(1), 1)}, true})).ok()); }
  void MakeCommandInternal() { kind_.caller = Caller::kServer; }

  std::string Judge() { return state_->admission.Judge(envelope_, Plan(body_, kind_)).message(); }
  std::uint64_t Turns() { return *state_->sessions.LastSequence(kSession); }

 private:
  env::ManualExecutor executor_;
  store::MemoryStorage storage_;
  store::MemoryEngine engine_{storage_, executor_};
  const std::unique_ptr<State> state_;
  const CommandBody body_ = DeleteRangeRequest{"k", "", false};
  Envelope envelope_;
  KindRules kind_{.number = 255, .caller = Caller::kToucher};
};

constexpr char kGap[] = "quorate: command 2 of session 300 came without its predecessor: the last one was 0";
constexpr char kOtherGroup[] = "quorate: the request is for group 2, and this is group 1";
constexpr char kNobody[] = "etcdserver: user name is empty";
constexpr char kNotCapable[] = "etcdserver: not capable";
constexpr char kCorrupt[] = "etcdserver: corrupt cluster";

TEST_F(AdmissionTest, WhatBreaksNoRuleRunsAndHasHadItsTurn) {
  EXPECT_EQ(Judge(), "");
  EXPECT_EQ(Turns(), 1u);
}

TEST_F(AdmissionTest, TheTurnComesBeforeTheGroup) {
  BreakGroup();
  EXPECT_EQ(Judge(), kOtherGroup);
  BreakTurn();
  EXPECT_EQ(Judge(), kGap);
  EXPECT_EQ(Turns(), 0u) << "neither was this session's next command";
}

TEST_F(AdmissionTest, TheGroupComesBeforeRights) {
  BreakRights();
  BreakGroup();
  EXPECT_EQ(Judge(), kOtherGroup);
  EXPECT_EQ(Turns(), 0u);
}

TEST_F(AdmissionTest, RightsComeBeforeTheLevel) {
  BreakLevel();
  BreakRights();
  EXPECT_EQ(Judge(), kNobody);
  EXPECT_EQ(Turns(), 1u) << "it was refused, and those behind it go on";
}

TEST_F(AdmissionTest, TheLevelComesBeforeAlarms) {
  BreakAlarms();
  BreakLevel();
  EXPECT_EQ(Judge(), kNotCapable);
  EXPECT_EQ(Turns(), 1u);
}

TEST_F(AdmissionTest, AlarmsComeLast) {
  BreakAlarms();
  EXPECT_EQ(Judge(), kCorrupt);
  EXPECT_EQ(Turns(), 1u);
}

TEST_F(AdmissionTest, DeletedSpaceRefusesClientCommandButAdmitsInternalCommand) {
  DeleteSpace();
  EXPECT_EQ(Judge(), "quorate: the space was deleted");
  MakeCommandInternal();
  EXPECT_EQ(Judge(), "");
}

TEST_F(AdmissionTest, DeletedSpaceRefusesInternalCommandThatCorruptAlarmBlocks) {
  DeleteSpace();
  MakeCommandInternal();
  BreakAlarms();
  EXPECT_EQ(Judge(), "quorate: the space was deleted");
}

}  // namespace
}  // namespace quorate::coord
