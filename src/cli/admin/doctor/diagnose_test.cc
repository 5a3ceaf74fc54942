#include "cli/admin/doctor/diagnose.h"

#include <gtest/gtest.h>

#include "cli/admin/doctor/print.h"
#include "monitor/health/health_report_testing.h"

namespace quorate::cli::doctor {
namespace {

struct DoctorTest : ::testing::Test {
  DoctorTest() {
    facts.probes = {{"http://n1:2379", true, ProbeResult::Kind::kHealthReport, "", health::HealthyMembers(3)}};
  }
  std::vector<health::HealthReport>& Reports() { return facts.probes[0].reports; }
  void KeepFirstMembers(std::size_t count) {
    PartitionAfter(count, &Reports());
    Reports().resize(count);
  }
  std::string FindingHeadings(const DiagnoseOptions& options = {}) const {
    return Headings(DiagnoseFacts(facts, options).findings);
  }
  std::string AdvisedCommands(std::size_t index = 0) const {
    return CommandsOf(DiagnoseFacts(facts, {}).findings.at(index));
  }
  Facts facts;
};

TEST_F(DoctorTest, UnreachableUrlIsReportedOnlyIfUserSpecifiedIt) {
  facts.probes.push_back({"http://n2:2379"});
  EXPECT_EQ(FormatAsText(DiagnoseFacts(facts, {})), "well: n1 leads, 3 of 3 members are up\n");
  facts.probes[1].user_specified = true;
  EXPECT_EQ(FindingHeadings(), "warning unreachable");
}

TEST_F(DoctorTest, DownMemberIsReportedOnce) {
  KeepFirstMembers(2);
  facts.probes.push_back({"http://n3:2379", true});
  EXPECT_EQ(FindingHeadings(), "warning member-down n3");
  facts.local.emplace().report = health::HealthyMembers(3)[2];
  facts.local->report.disk.free_bytes = 0;
  facts.local->root_owned_file = "/data/n3/lock";
  EXPECT_EQ(FindingHeadings(), "critical disk-full n3, warning directory n3");
  EXPECT_EQ(AdvisedCommands(1), "chown -R --reference /data/n3 /data/n3;");
}

TEST_F(DoctorTest, TlsErrorFromMemberSuppressesRecoverAdvice) {
  KeepFirstMembers(1);
  EXPECT_EQ(AdvisedCommands(), "quorate recover --data-dir /data/n1;");
  facts.probes.push_back({Reports()[0].members[1].client_url, false, ProbeResult::Kind::kTlsError});
  EXPECT_EQ(AdvisedCommands(), "");
}

TEST_F(DoctorTest, TlsErrorSuppressesRecoverAdviceEvenIfReportsHaveNoUrls) {
  KeepFirstMembers(1);
  RedactReport(&Reports()[0]);
  EXPECT_EQ(AdvisedCommands(), "quorate recover --data-dir DIR;");
  facts.probes.push_back({"https://n2:2379", true, ProbeResult::Kind::kTlsError});
  EXPECT_EQ(AdvisedCommands(), "");
}

TEST_F(DoctorTest, MemberOfPreRecoveryClusterIsReportedAsMismatchOnly) {
  KeepFirstMembers(1);
  facts.probes.push_back({"http://n2:2379", true, ProbeResult::Kind::kHealthReport, "", health::HealthyMembers(1)});
  facts.probes[1].reports[0].cluster = ClusterId(8);
  EXPECT_EQ(FindingHeadings(), "critical clusters n1");
}

TEST_F(DoctorTest, PeerPortsDecideQuorumWhenNoMemberResponds) {
  facts.local.emplace().report = Reports()[0];
  facts.probes = {{"http://n1:2379"}};
  facts.local->report.members[1].reachable = false;
  EXPECT_EQ(FindingHeadings(), "critical directory n1, critical unreachable");
  facts.local->report.members[2].reachable = false;
  EXPECT_EQ(AdvisedCommands(1), "quorate recover --data-dir /data/n1;");
}

TEST_F(DoctorTest, CriticalFindingCannotBeIgnored) {
  KeepFirstMembers(1);
  EXPECT_EQ(FindingHeadings({.ignored_checks = {"quorum", "member-down"}}), "critical quorum");
}

TEST_F(DoctorTest, ControlCharactersFromMemberAreEscaped) {
  Reports()[0].name = "\x1b[2J\xff";
  Reports()[0].sync_in_flight_ms = 9'000;
  const Diagnosis diagnosis = DiagnoseFacts(facts, {});
  ASSERT_EQ(diagnosis.findings.size(), 1u);
  EXPECT_EQ((FormatAsText(diagnosis) + FormatAsJsonLine(diagnosis)).find_first_of("\x1b\xff"), std::string::npos);
}

}  // namespace
}  // namespace quorate::cli::doctor
