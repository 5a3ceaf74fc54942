#include "cli/admin/doctor/judge.h"

#include <gtest/gtest.h>

#include "cli/admin/doctor/print.h"
#include "monitor/health/vitals_testing.h"

namespace quorate::cli::doctor {
namespace {

struct DoctorTest : ::testing::Test {
  DoctorTest() { facts.replies = {{"http://n1:2379", true, Reply::Kind::kHealthReport, "", health::HealthyMembers(3)}}; }
  std::vector<health::HealthReport>& Reports() { return facts.replies[0].reports; }
  void LeaveOnly(std::size_t count) {
    SplitAfter(count, &Reports());
    Reports().resize(count);
  }
  std::string Found(const Standards& standards = {}) const { return Headings(DiagnoseFacts(facts, standards).findings); }
  std::string Advised(std::size_t at = 0) const { return CommandsOf(DiagnoseFacts(facts, {}).findings.at(at)); }
  Facts facts;
};

TEST_F(DoctorTest, NothingWrongIsOneLineAlsoThroughATunnel) {
  facts.replies.push_back({"http://n2:2379"});
  EXPECT_EQ(ForPeople(DiagnoseFacts(facts, {})), "well: n1 leads, 3 of 3 members are up\n");
  facts.replies[1].named = true;
  EXPECT_EQ(Found(), "warning unreachable");
}

TEST_F(DoctorTest, AMemberThatIsDownIsToldOfOnce) {
  LeaveOnly(2);
  facts.replies.push_back({"http://n3:2379", true});
  EXPECT_EQ(Found(), "warning member-down n3");
  facts.local.emplace().report = health::HealthyMembers(3)[2];
  facts.local->report.disk.free_bytes = 0;
  facts.local->foreign_file = "/data/n3/lock";
  EXPECT_EQ(Found(), "critical disk-full n3, warning directory n3");
  EXPECT_EQ(Advised(1), "chown -R --reference /data/n3 /data/n3;");
}

TEST_F(DoctorTest, WhoFailsInTlsIsNotLost) {
  LeaveOnly(1);
  EXPECT_EQ(Advised(), "quorate recover --data-dir /data/n1;");
  facts.replies.push_back({Reports()[0].members[1].client_url, false, Reply::Kind::kTls});
  EXPECT_EQ(Advised(), "");
}

TEST_F(DoctorTest, WhoWasLeftBehindByARecoveryIsNotRecoveredToo) {
  LeaveOnly(1);
  facts.replies.push_back({"http://n2:2379", true, Reply::Kind::kHealthReport, "", health::HealthyMembers(1)});
  facts.replies[1].reports[0].cluster = ClusterId(8);
  EXPECT_EQ(Found(), "critical clusters n1");
}

TEST_F(DoctorTest, WithoutAnAnswerThePeerPortsSayWhoIsThere) {
  facts.local.emplace().report = Reports()[0];
  facts.replies = {{"http://n1:2379"}};
  facts.local->report.members[1].reached = false;
  EXPECT_EQ(Found(), "critical directory n1, critical unreachable");
  facts.local->report.members[2].reached = false;
  EXPECT_EQ(Advised(1), "quorate recover --data-dir /data/n1;");
}

TEST_F(DoctorTest, WhatIsCriticalCannotBeIgnored) {
  LeaveOnly(1);
  EXPECT_EQ(Found({.ignored = {"quorum", "member-down"}}), "critical quorum");
}

TEST_F(DoctorTest, WhatAMemberSaysStaysText) {
  Reports()[0].name = "\x1b[2J\xff";
  Reports()[0].sync_waits_ms = 9'000;
  const Opinion opinion = DiagnoseFacts(facts, {});
  ASSERT_EQ(opinion.findings.size(), 1u);
  EXPECT_EQ((ForPeople(opinion) + AsJsonLine(opinion)).find_first_of("\x1b\xff"), std::string::npos);
}

}  // namespace
}  // namespace quorate::cli::doctor
