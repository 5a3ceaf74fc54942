#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>

#include "base/time_units.h"
#include "monitor/health/diagnosis.h"
#include "monitor/health/health_report_testing.h"
#include "monitor/health/host_probes.h"
#include "monitor/health/lag_tracker.h"
#include "monitor/health/report_exchange.h"

// Tests the health checks and their thresholds, the encoding of reports, lag tracking and the exchange of reports.
namespace quorate::server::health {
namespace {

struct DiagnosisTest : ::testing::Test {
  std::string FindingHeadings() const { return Headings(Diagnose(ClusterHealth(reports))); }
  std::string AdvisedCommands() const { return CommandsOf(Diagnose(ClusterHealth(reports)).at(0)); }
  // Expects no finding when `number` is `good`, and returns the findings when it is `bad`. Restores `number`
  // afterwards.
  std::string FindingsPastLimit(std::int64_t& number, std::int64_t good, std::int64_t bad) const {
    const std::int64_t before = std::exchange(number, good);
    EXPECT_EQ(FindingHeadings(), "") << good;
    number = bad;
    std::string found = FindingHeadings();
    number = before;
    return found;
  }
  std::vector<HealthReport> reports = HealthyMembers(3);
};

TEST_F(DiagnosisTest, OnlyMemberThatWaitsForASnapshotIsAdvisedToRestore) {
  reports = HealthyMembers(1);
  reports[0].installing = true;
  EXPECT_NE(AdvisedCommands().find("snapshot restore"), std::string::npos);
}

TEST_F(DiagnosisTest, MemberThatHoldsItsClientsOrHasPausedASpaceIsNamed) {
  EXPECT_EQ(FindingsPastLimit(reports[1].memory.paused_spaces, 0, 1), "critical memory n2");

  reports[1].degradation.serving_state = "awaits_converted_data";
  EXPECT_EQ(FindingHeadings(), "warning degraded n2");
}

TEST_F(DiagnosisTest, EachCheckFiresAtItsDocumentedLimit) {
  EXPECT_EQ(CheckName(Check::kAgents), CheckNames().back());
  HealthReport& n1 = reports[0];
  HealthReport& n2 = reports[1];
  n2.syncs = 5;
  n2.certificates = {{"--cert-file", "c.pem", 2 * kTestNow, ""}};
  EXPECT_EQ(FindingsPastLimit(n2.sync_mean_us, 49'999, 50'000), "warning slow-disk n2");
  EXPECT_EQ(FindingsPastLimit(n2.sync_in_flight_ms, 4'999, 5'000), "critical slow-disk n2");
  EXPECT_EQ(FindingsPastLimit(n2.lag_seconds, 9, 10), "warning behind n2");
  EXPECT_EQ(FindingsPastLimit(n2.disk.free_bytes, 512 << 20, 511 << 20), "warning room n2");
  EXPECT_EQ(FindingsPastLimit(n2.disk.free_bytes, 512 << 20, 15 << 20), "critical disk-full n2");
  n2.memory.threshold_bytes = 1'000;
  EXPECT_EQ(FindingsPastLimit(n2.memory.used_bytes, 899, 900), "warning memory n2");
  n2.uptime_seconds = 60;
  EXPECT_EQ(FindingsPastLimit(n2.busiest_thread_percent, 89, 90), "note cpu n2");
  EXPECT_EQ(FindingsPastLimit(n2.open_files_max, 4096, 4095), "warning descriptors n2");
  EXPECT_EQ(FindingsPastLimit(n2.connections, 799, 800), "warning descriptors n2");
  EXPECT_EQ(FindingsPastLimit(n2.connections, 799, 1000), "critical descriptors n2");
  const std::int64_t soon = kTestNow + 21 * kSecondsPerDay;
  EXPECT_EQ(FindingsPastLimit(n2.certificates[0].not_after, soon, soon - 1), "warning certificate n2");
  EXPECT_EQ(FindingsPastLimit(n2.certificates[0].not_after, soon, kTestNow), "critical certificate n2");
  EXPECT_EQ(FindingsPastLimit(n2.members[2].clock_ahead_ms, 999, 1000), "warning clocks");
  EXPECT_EQ(FindingsPastLimit(n2.uptime_seconds, 26 * 3600, 27 * 3600), "warning backup");
  EXPECT_EQ(FindingsPastLimit(n2.backup_ms, (kTestNow - 26 * 3600) * 1000, (kTestNow - 27 * 3600) * 1000),
            "warning backup");
  n1.size_bytes = n1.in_use_bytes + 1;
  EXPECT_EQ(FindingsPastLimit(n1.revision, 99'999, 100'000), "warning compaction");
  EXPECT_EQ(FindingsPastLimit(n1.in_doubt_seconds, 60, 61), "warning transactions");
  n1.auto_compaction = true;
  EXPECT_EQ(FindingsPastLimit(n1.size_bytes, 799, 800), "warning quota");
}

// Scripts read these names from `doctor --json` and pass them to --ignore. A release may add names, but removes none.
TEST(CheckNamesTest, ReleasedCheckNamesAndVerdictsStay) {
  for (const char* name :
       {"clusters",   "directory", "diverged",       "certificate", "disk-full", "degraded", "quorum",    "split",
        "alarm",      "replaced",  "member-down",    "unreachable", "slow-disk", "behind",   "room",      "quota",
        "compaction", "spaces",    "transactions",   "descriptors", "clocks",    "versions", "one-place", "even-voters",
        "backup",     "access",    "check-networks", "round-trip",  "zones",     "limits",   "journal"}) {
    EXPECT_EQ(std::ranges::count(CheckNames(), std::string(name)), 1) << name;
  }

  Findings findings(1);
  EXPECT_EQ(VerdictOf(findings), "well");
  findings[0].severity = Severity::kWarning;
  EXPECT_EQ(VerdictOf(findings), "warning");
  findings[0].severity = Severity::kCritical;
  EXPECT_EQ(VerdictOf(findings), "critical");
}

TEST_F(DiagnosisTest, DegradedMemberIsReportedInsteadOfItsLag) {
  reports[1].lag_seconds = 60;
  reports[1].degradation = {"log-overdue", "a write or sync of its log is overdue", false, true};
  EXPECT_EQ(FindingHeadings(), "critical degraded n2");
  reports[1].degradation.recovering = true;
  EXPECT_EQ(FindingHeadings(), "warning degraded n2");
}

TEST_F(DiagnosisTest, VotersAreBelievedBeforeAReplicaThatStillNamesALeader) {
  reports = HealthyMembers(4);
  for (HealthReport& report : reports) {
    report.members[3].is_voter = false;
    report.members[3].role = "standby";
    if (report.name != "n4") report.leader = {};
  }
  EXPECT_FALSE(ClusterHealth(reports).best_report().leader);
}

TEST_F(DiagnosisTest, FullQuotaAdvisesCompactionOrDeletionDependingOnUsage) {
  reports[0].alarm_no_space = true;
  reports[0].size_bytes = 1000;
  EXPECT_EQ(AdvisedCommands(), "quorate compact 50;quorate alarm disarm;");
  reports[0].in_use_bytes = 900;
  EXPECT_EQ(AdvisedCommands(), "quorate del --prefix PREFIX;quorate alarm disarm;");
}

TEST_F(DiagnosisTest, FullQuotaAdvisesDeletingFromTheLargestDataModel) {
  reports[0].size_bytes = reports[0].in_use_bytes = 900;
  reports[0].znode_bytes = 500;
  reports[0].consul_bytes = 300;
  reports = DecodeHealthReports(EncodeHealthReports(reports)).value();
  EXPECT_EQ(AdvisedCommands(), "quorate znode rm PATH --servers HOST:PORT;");
  std::swap(reports[0].znode_bytes, reports[0].consul_bytes);
  EXPECT_EQ(AdvisedCommands(), "curl -X DELETE 'http://HOST:PORT/v1/kv/PREFIX?recurse';");
  reports[0].consul_bytes = 200;
  EXPECT_EQ(AdvisedCommands(), "quorate del --prefix PREFIX;");
}

TEST_F(DiagnosisTest, RedactedReportsStillTellWhyALinkIsDown) {
  const auto first_advice = [](const std::string& problem, std::size_t reporting) {
    std::vector<HealthReport> cut = HealthyMembers(3);
    PartitionAfter(2, &cut);
    cut.resize(reporting);
    for (HealthReport& report : cut) {
      for (MemberStatus& peer : report.members) peer.problem = peer.reachable ? "" : problem;
      RedactReport(&report);
    }
    EXPECT_EQ(EncodeHealthReports(cut).find("secret"), std::string::npos);
    return Diagnose(ClusterHealth(cut)).at(0).fixes.at(0).text;
  };
  for (const std::size_t reporting : {2, 3}) {  // n3 looks down, or is known to run.
    for (const char* problem : {"/secret/ca.pem has no CA for this certificate", "it refused this node: needs_tls"})
      EXPECT_TRUE(first_advice(problem, reporting).starts_with("Fix the members' peer certificates")) << problem;
    EXPECT_TRUE(
        first_advice("it refused this node: other_protocol", reporting).starts_with("A running member rejects"));
  }
  EXPECT_TRUE(first_advice(std::string(kSilentPeerProblem), 2).starts_with("Check whether its process"));
  EXPECT_TRUE(first_advice("secret.example: Connection refused", 2).starts_with("Start it"));
  EXPECT_TRUE(first_advice("secret.example: No route to host", 3).starts_with("Repair the network"));
}

TEST_F(DiagnosisTest, LostQuorumAdvisesRecoveryFromTheHighestCommitIndex) {
  reports = HealthyMembers(5);
  PartitionAfter(2, &reports);
  reports.resize(2);
  reports[1].commit = 9;
  EXPECT_EQ(FindingHeadings(),
            "critical quorum, warning member-down n3, warning member-down n4, warning member-down n5");
  EXPECT_EQ(AdvisedCommands(), "quorate recover --data-dir /data/n2;");
  reports[1].certificates = {{"--peer-cert-file", "c.pem", kTestNow, ""}};
  EXPECT_EQ(CommandsOf(Diagnose(ClusterHealth(reports)).at(1)), "") << "the others may only be refusing it";
}

TEST_F(DiagnosisTest, LeaderWithoutAQuorumIsNotReportedAsLeader) {
  PartitionAfter(1, &reports);
  reports.resize(1);
  reports[0].leader = reports[0].id;
  EXPECT_EQ(ClusterHealth(reports).Summary(), "nobody leads, 1 of 3 members is up");
}

TEST_F(DiagnosisTest, RecoveryIsNeverAdvisedWhileMembersAreUp) {
  PartitionAfter(2, &reports);
  EXPECT_EQ(FindingHeadings(), "warning split");
  reports = HealthyMembers(4);
  PartitionAfter(2, &reports);
  EXPECT_EQ(FindingHeadings(), "critical split, warning even-voters");
  EXPECT_EQ(AdvisedCommands(), "");
  reports = HealthyMembers(3);
  for (HealthReport& report : reports) report.leader = {};
  EXPECT_EQ(FindingHeadings(), "critical quorum");
  EXPECT_EQ(AdvisedCommands(), "");
}

TEST_F(DiagnosisTest, AdviceDiffersForDownRolledBackAndUnstartedMembers) {
  PartitionAfter(2, &reports);
  reports.pop_back();
  MemberStatus& peer = reports[0].members[2];
  peer.name = "it's; n3";
  EXPECT_EQ(AdvisedCommands(), R"(quorate doctor --data-dir DIR;quorate member replace 'it'\''s; n3';)");
  peer.name = "";
  EXPECT_EQ(AdvisedCommands(), "quorate member remove 3;");
  peer.rolled_back = true;
  EXPECT_EQ(AdvisedCommands(), "");
}

TEST_F(DiagnosisTest, MixedVersionsAreANoteForADayAndThenAWarning) {
  for (HealthReport& report : reports) report.feature_level_max = 1;
  EXPECT_EQ(AdvisedCommands(), "quorate upgrade check;quorate upgrade finish;");
  reports[2].version = "1.1";
  EXPECT_EQ(FindingHeadings(), "note versions");
  EXPECT_TRUE(Diagnose(ClusterHealth(reports)).at(0).message.ends_with("n2; 1.1 on n3"));
  reports[0].mixed_versions_seconds = kSecondsPerDay + 1;
  EXPECT_EQ(FindingHeadings(), "warning versions");
}

TEST_F(DiagnosisTest, MajorityOnOneMachineIsAWarningExceptInALocalCluster) {
  reports = HealthyMembers(5);
  reports[1].machine = "n1";
  EXPECT_EQ(FindingHeadings(), "");
  reports[2].machine = "n1";
  EXPECT_EQ(FindingHeadings(), "warning one-place");
  for (HealthReport& report : reports) report.on_localhost = true;
  EXPECT_EQ(FindingHeadings(), "");
}

TEST(HealthReportTest, AnyReportThatDecodesCanBeDiagnosed) {
  const std::string text = EncodeHealthReports(HealthyMembers(2));
  EXPECT_EQ(EncodeHealthReports(DecodeHealthReports(text).value()), text);
  for (const char* invalid : {"", "[]", "{}", "[1]", R"([{"id":1}])", R"([{"id":"1")"})
    EXPECT_FALSE(DecodeHealthReports(invalid)) << invalid;
  const auto unusual =
      DecodeHealthReports(R"([{"id":"1","new":[],"name":4,"seats":[0,{}],"size_bytes":9223372036854775807}])");
  EXPECT_EQ(unusual.value()[0].size_bytes, std::int64_t{1} << 53);
  EXPECT_EQ(VerdictOf(Diagnose(ClusterHealth(*unusual))), "critical");
}

TEST(LagTrackerTest, LagIsMeasuredFromTheOldestUnappliedCommit) {
  LagTracker lag;
  for (std::int64_t second = 0; second < 60; ++second) lag.Update(second * kSecond, 100 * second, 100 * (second - 20));
  EXPECT_EQ(lag.seconds(), 19);
  EXPECT_EQ(lag.entries(), 2000);
  lag.Update(60 * kSecond, 6000, 6100);
  EXPECT_EQ(lag.seconds() + lag.entries(), 0);
}

// Acts as the transport, the group and the clock. The test simulates a peer by feeding the sent frames back in.
struct ReportExchangeTest : ::testing::Test, env::Transport, env::TransportListener, env::Clock {
  void Start(env::TransportListener*) override {}
  void Send(ReplicaId, Bytes frame) override { sent.push_back(std::move(frame)); }
  void OnLinkUp(ReplicaId, LinkId, Incarnation) override { forwarded += "up "; }
  void OnLinkDown(ReplicaId, LinkId) override { forwarded += "down"; }
  void OnLinkRefused(ReplicaId) override {}
  void OnFrame(ReplicaId, LinkId, Bytes) override { forwarded += "frame "; }
  std::uint64_t MonotonicNs() const override { return now_ns; }
  std::int64_t WallNs() const override { return (kTestNow - 3) * kSecond; }
  std::vector<Bytes> sent;
  std::string forwarded;
  std::uint64_t now_ns = 0;
};

TEST_F(ReportExchangeTest, BroadcastsOnlyToPeersThatReportedAndForwardsOtherFrames) {
  ReportExchange exchange(ReplicaId(1), *this, *this, *this, [] { return HealthyMembers(1)[0]; });
  const ReplicaId peer(1);
  exchange.OnLinkUp(peer, LinkId(1), Incarnation(1));
  exchange.OnFrame(peer, LinkId(1), sent.at(0).Slice(0, 20));
  exchange.OnFrame(ReplicaId(2), LinkId(2), sent[0]);  // The report's id does not match the sender.
  exchange.Broadcast();
  EXPECT_EQ(sent.size(), 1u);
  exchange.OnFrame(peer, LinkId(1), sent[0]);
  exchange.Broadcast();
  EXPECT_EQ(sent.size(), 2u);
  EXPECT_EQ(exchange.peers().at(peer).clock_ahead_ms, 3000);
  exchange.OnLinkDown(peer, LinkId(1));
  EXPECT_FALSE(exchange.peers().at(peer).report);
  EXPECT_EQ(forwarded, "up frame frame down");
}

TEST_F(ReportExchangeTest, LargeMemberListIsRepeatedRarelyUnlessItChanges) {
  HealthReport report = HealthyMembers(16)[0];
  ReportExchange exchange(report.id, *this, *this, *this, [&report] { return report; });
  exchange.OnLinkUp(report.id, LinkId(1), Incarnation(1));
  const auto lists_in = [&](int broadcasts) {
    std::string lists;
    for (; broadcasts > 0; --broadcasts) {
      exchange.OnFrame(report.id, LinkId(1), sent.back());
      EXPECT_EQ(exchange.peers().at(report.id).report.value_or(HealthReport()).members.size(), 16U);
      ++report.members[1].silent_ms;
      exchange.Broadcast();
      lists += sent.back().view().find("peer_url") == std::string_view::npos ? '-' : 'L';
    }
    return lists;
  };
  EXPECT_EQ(lists_in(6), "L---L-");
  report.members[1].reachable = false;
  EXPECT_EQ(lists_in(2), "L-");
}

TEST_F(ReportExchangeTest, RoundTripLeavesOutTheTimeForWhichThePeerHeldTheReport) {
  ReportExchange first(ReplicaId(1), *this, *this, *this, [] { return HealthyMembers(2)[0]; });
  ReportExchange second(ReplicaId(2), *this, *this, *this, [] { return HealthyMembers(2)[1]; });
  first.OnLinkUp(ReplicaId(2), LinkId(1), Incarnation(1));
  now_ns += 30 * kMillisecond;
  second.OnFrame(ReplicaId(1), LinkId(1), sent.back());
  EXPECT_EQ(second.peers().at(ReplicaId(1)).RoundTripUs(), -1);
  now_ns += kSecond;
  second.Broadcast();
  now_ns += 50 * kMillisecond;
  first.OnFrame(ReplicaId(2), LinkId(1), sent.back());
  EXPECT_EQ(first.peers().at(ReplicaId(2)).RoundTripUs(), 80'000);
}

TEST_F(DiagnosisTest, ElectionTimeoutMustCoverFiveRoundTripsBetweenVoters) {
  reports[0].members[2].round_trip_us = reports[2].members[0].round_trip_us = 80'000;
  for (HealthReport& report : reports) report.election_ms = 400;
  EXPECT_EQ(FindingHeadings(), "note round-trip");
  reports[2].election_ms = 399;
  EXPECT_EQ(FindingHeadings(), "warning round-trip, note round-trip");
  for (HealthReport& report : reports) report.members[2].role = "read-replica";
  EXPECT_EQ(FindingHeadings(), "note round-trip");
  reports[2].election_ms = 159;
  EXPECT_EQ(FindingHeadings(), "warning round-trip, note round-trip");
}

TEST_F(DiagnosisTest, IfOnlyAStandbyIsLeftItsPromotionIsAdvisedInsteadOfRecovery) {
  reports = {reports[2]};
  reports[0].leader = {};
  for (MemberStatus& peer : reports[0].members) peer.reachable = !(peer.is_voter = peer.id != reports[0].id);
  EXPECT_EQ(AdvisedCommands(), "quorate recover --data-dir /data/n3;");
  reports[0].members[2].role = "standby";
  EXPECT_EQ(AdvisedCommands(), "quorate standby promote --endpoints STANDBY;");
}

TEST(SurveyTest, TheArchivedDirectoryWithTheHighestNumberIsNamed) {
  const std::filesystem::path data = std::filesystem::path(::testing::TempDir()) / "survey_archives";
  for (const char* name : {"set-back-9", "set-back-10", "write-ahead-log"})
    std::filesystem::create_directories(data / name);
  EXPECT_EQ(FindArchiveFolder(data), "set-back-10");
  std::filesystem::remove_all(data);
}

TEST(HealthReportTest, QuarantinedReplicasSurviveEncoding) {
  std::vector<HealthReport> reports = HealthyMembers(1);
  reports[0].integrity = {7, 2, 3, {{"tenant", true, "its state differs"}}};
  const Integrity decoded = DecodeHealthReports(EncodeHealthReports(reports)).value().at(0).integrity;
  EXPECT_EQ(decoded.agreed_index, 7);
  EXPECT_EQ(decoded.quarantined, 2);
  EXPECT_EQ(decoded.differing, 3);
  ASSERT_EQ(decoded.examples.size(), 1u);
  EXPECT_EQ(decoded.examples[0].space, "tenant");
  EXPECT_TRUE(decoded.examples[0].quarantined);
}

TEST(FindingTest, DurationUsesTheNextUnitOnceItReachesTwoOfThatUnit) {
  EXPECT_EQ(FormatSeconds(119), "119 s");
  EXPECT_EQ(FormatSeconds(120), "2 min");
  EXPECT_EQ(FormatSeconds(7199), "119 min");
  EXPECT_EQ(FormatSeconds(7200), "2 h");
  EXPECT_EQ(FormatSeconds(2 * kSecondsPerDay - 1), "47 h");
  EXPECT_EQ(FormatSeconds(2 * kSecondsPerDay), "2 days");
}

TEST(SurveyTest, MissingClientAndPeerCertificatesAreReportedWithTheirFlags) {
  env::TlsOptions files;
  files.certificate_file = files.key_file = files.ca_file = ::testing::TempDir() + "/no-such-folder/missing.pem";
  CertificateScanner scanner;
  scanner.AddMember(files, files);
  std::string flags;
  for (const Certificate& certificate : scanner.Scan()) {
    flags += certificate.flag + " ";
    EXPECT_FALSE(certificate.problem.empty()) << certificate.flag;
  }
  EXPECT_EQ(flags, "--cert-file --trusted-ca-file --peer-cert-file --peer-trusted-ca-file ");
}

}  // namespace
}  // namespace quorate::server::health
