#include <gtest/gtest.h>

#include <filesystem>

#include "server/health/diagnosis.h"
#include "server/health/exchange.h"
#include "server/health/lag.h"
#include "server/health/survey.h"
#include "server/health/vitals_testing.h"

namespace quorate::server::health {
namespace {

struct DiagnosisTest : ::testing::Test {
  std::string Found() const { return Headings(Diagnose(Picture(all))); }
  std::string Advised() const { return CommandsOf(Diagnose(Picture(all)).at(0)); }
  // Nothing is found at `good`, and this at `bad`; afterwards it is as before.
  std::string Beyond(std::int64_t& number, std::int64_t good, std::int64_t bad) const {
    const std::int64_t before = std::exchange(number, good);
    EXPECT_EQ(Found(), "") << good;
    number = bad;
    std::string found = Found();
    number = before;
    return found;
  }
  std::vector<Vitals> all = WellMembers(3);
};

TEST_F(DiagnosisTest, EachLimitIsWhereTheManualSays) {
  EXPECT_EQ(CheckName(Check::kAccess), CheckNames().back());
  Vitals& n1 = all[0];
  Vitals& n2 = all[1];
  n2.syncs = 5;
  n2.certificates = {{"--cert-file", "c.pem", 2 * kTestNow, ""}};
  EXPECT_EQ(Beyond(n2.sync_mean_us, 49'999, 50'000), "warning slow-disk n2");
  EXPECT_EQ(Beyond(n2.sync_waits_ms, 4'999, 5'000), "critical slow-disk n2");
  EXPECT_EQ(Beyond(n2.lag_seconds, 9, 10), "warning behind n2");
  EXPECT_EQ(Beyond(n2.disk.free_bytes, 512 << 20, 511 << 20), "warning room n2");
  EXPECT_EQ(Beyond(n2.disk.free_bytes, 512 << 20, 15 << 20), "critical disk-full n2");
  EXPECT_EQ(Beyond(n2.open_files_max, 4096, 4095), "warning descriptors n2");
  EXPECT_EQ(Beyond(n2.connections, 799, 800), "warning descriptors n2");
  EXPECT_EQ(Beyond(n2.connections, 799, 1000), "critical descriptors n2");
  const std::int64_t soon = kTestNow + 21 * kSecondsPerDay;
  EXPECT_EQ(Beyond(n2.certificates[0].ends, soon, soon - 1), "warning certificate n2");
  EXPECT_EQ(Beyond(n2.certificates[0].ends, soon, kTestNow), "critical certificate n2");
  EXPECT_EQ(Beyond(n2.seats[2].clock_ahead_ms, 999, 1000), "warning clocks");
  EXPECT_EQ(Beyond(n2.uptime_seconds, 26 * 3600, 27 * 3600), "warning backup");
  EXPECT_EQ(Beyond(n2.backup_ms, (kTestNow - 26 * 3600) * 1000, (kTestNow - 27 * 3600) * 1000), "warning backup");
  n1.size_bytes = n1.in_use_bytes + 1;
  EXPECT_EQ(Beyond(n1.revision, 99'999, 100'000), "warning compaction");
  EXPECT_EQ(Beyond(n1.in_doubt_seconds, 60, 61), "warning transactions");
  n1.compacts = true;
  EXPECT_EQ(Beyond(n1.size_bytes, 799, 800), "warning quota");
}

TEST_F(DiagnosisTest, AFullQuotaIsMendedByWhatFillsIt) {
  all[0].alarm_no_space = true;
  all[0].size_bytes = 1000;
  EXPECT_EQ(Advised(), "quorate compact 50;quorate alarm disarm;");
  all[0].in_use_bytes = 900;
  EXPECT_EQ(Advised(), "quorate del --prefix PREFIX;quorate alarm disarm;");
}

TEST_F(DiagnosisTest, ALostMajorityIsRecoveredFromWhoHasComeFurthest) {
  all = WellMembers(5);
  SplitAfter(2, &all);
  all.resize(2);
  all[1].commit = 9;
  EXPECT_EQ(Found(), "critical quorum, warning member-down n3, warning member-down n4, warning member-down n5");
  EXPECT_EQ(Advised(), "quorate recover --data-dir /data/n2;");
  all[1].certificates = {{"--peer-cert-file", "c.pem", kTestNow, ""}};
  EXPECT_EQ(CommandsOf(Diagnose(Picture(all)).at(1)), "") << "the others may only be refusing it";
}

TEST_F(DiagnosisTest, ALeaderThatAllHaveLeftIsNone) {
  SplitAfter(1, &all);
  all.resize(1);
  all[0].leader = all[0].id;
  EXPECT_EQ(Picture(all).Summary(), "nobody leads, 1 of 3 members is up");
}

TEST_F(DiagnosisTest, MembersThatRunAreNeverGivenUp) {
  SplitAfter(2, &all);
  EXPECT_EQ(Found(), "warning split");
  all = WellMembers(4);
  SplitAfter(2, &all);
  EXPECT_EQ(Found(), "critical split, warning even-voters");
  EXPECT_EQ(Advised(), "");
  all = WellMembers(3);
  for (Vitals& one : all) one.leader = {};
  EXPECT_EQ(Found(), "critical quorum");
  EXPECT_EQ(Advised(), "");
}

TEST_F(DiagnosisTest, WhoIsMissingIsDownSetBackOrNeverStarted) {
  SplitAfter(2, &all);
  all.pop_back();
  Seat& seat = all[0].seats[2];
  seat.name = "it's; n3";
  EXPECT_EQ(Advised(), R"(quorate doctor --data-dir DIR;quorate member replace 'it'\''s; n3';)");
  seat.name = "";
  EXPECT_EQ(Advised(), "quorate member remove 3;");
  seat.set_back = true;
  EXPECT_EQ(Advised(), "");
}

TEST_F(DiagnosisTest, AnUpgradeIsANoteForADay) {
  for (Vitals& one : all) one.feature_level_max = 1;
  EXPECT_EQ(Advised(), "quorate upgrade check;quorate upgrade finish;");
  all[2].version = "1.1";
  EXPECT_EQ(Found(), "note versions");
  all.pop_back();  // too old to tell its vitals
  all[0].mixed_seconds = kSecondsPerDay + 1;
  EXPECT_EQ(Found(), "warning versions");
}

TEST_F(DiagnosisTest, OneMachineMustNotHoldTheMajorityButInATrial) {
  all = WellMembers(5);
  all[1].machine = "n1";
  EXPECT_EQ(Found(), "");
  all[2].machine = "n1";
  EXPECT_EQ(Found(), "warning one-place");
  for (Vitals& one : all) one.on_localhost = true;
  EXPECT_EQ(Found(), "");
}

TEST(VitalsTest, WhateverDecodesCanBeJudged) {
  const std::string text = EncodeVitals(WellMembers(2));
  EXPECT_EQ(EncodeVitals(DecodeVitals(text).value()), text);
  for (const char* none : {"", "[]", "{}", "[1]", R"([{"id":1}])", R"([{"id":"1")"})
    EXPECT_FALSE(DecodeVitals(none)) << none;
  const auto odd = DecodeVitals(R"([{"id":"1","new":[],"name":4,"seats":[0,{}],"size_bytes":9223372036854775807}])");
  EXPECT_EQ(odd.value()[0].size_bytes, std::int64_t{1} << 53);
  EXPECT_EQ(VerdictOf(Diagnose(Picture(*odd))), "critical");
}

TEST(LagTest, CountsFromTheOldestThatIsNotReached) {
  Lag lag;
  for (std::int64_t second = 0; second < 60; ++second)
    lag.See(second * kNsPerSecond, 100 * second, 100 * (second - 20));
  EXPECT_EQ(lag.seconds(), 19);
  EXPECT_EQ(lag.entries(), 2000);
  lag.See(60 * kNsPerSecond, 6000, 6100);
  EXPECT_EQ(lag.seconds() + lag.entries(), 0);
}

// Is the transport, the group and the clock; its peer is a mirror.
struct VitalsExchangeTest : ::testing::Test, env::Transport, env::TransportListener, env::Clock {
  void Start(env::TransportListener*) override {}
  void Send(ReplicaId, Bytes frame) override { sent.push_back(std::move(frame)); }
  void OnLinkUp(ReplicaId, LinkId, Incarnation) override { passed += "up "; }
  void OnLinkDown(ReplicaId, LinkId) override { passed += "down"; }
  void OnLinkRefused(ReplicaId) override {}
  void OnFrame(ReplicaId, LinkId, Bytes) override { passed += "frame "; }
  std::uint64_t MonotonicNs() const override { return 0; }
  std::int64_t WallNs() const override { return (kTestNow - 3) * 1'000'000'000; }
  std::vector<Bytes> sent;
  std::string passed;
};

TEST_F(VitalsExchangeTest, OnlyWhoAnswersIsToldAgainAndTheRestIsTheGroups) {
  Exchange exchange(*this, *this, *this, [] { return WellMembers(1)[0]; });
  const ReplicaId peer(1);
  exchange.OnLinkUp(peer, LinkId(1), Incarnation(1));
  exchange.OnFrame(peer, LinkId(1), sent.at(0).Slice(0, 20));
  exchange.OnFrame(ReplicaId(2), LinkId(2), sent[0]);  // in another's name
  exchange.TellAll();
  EXPECT_EQ(sent.size(), 1u);
  exchange.OnFrame(peer, LinkId(1), sent[0]);
  exchange.TellAll();
  EXPECT_EQ(sent.size(), 2u);
  EXPECT_EQ(exchange.heard().at(peer).clock_ahead_ms, 3000);
  exchange.OnLinkDown(peer, LinkId(1));
  EXPECT_FALSE(exchange.heard().at(peer).vitals);
  EXPECT_EQ(passed, "up frame frame down");
}

TEST(SurveyTest, TheArchivedDirectoryWithTheHighestNumberIsNamed) {
  const std::filesystem::path data = std::filesystem::path(::testing::TempDir()) / "survey_archives";
  for (const char* name : {"set-back-9", "set-back-10", "write-ahead-log"})
    std::filesystem::create_directories(data / name);
  EXPECT_EQ(SetAsideIn(data), "set-back-10");
  std::filesystem::remove_all(data);
}

TEST_F(VitalsExchangeTest, PeerCountsAsLinkedBeforeItsFirstReport) {
  Exchange exchange(*this, *this, *this, [] { return WellMembers(1)[0]; });
  const ReplicaId peer(2);
  exchange.OnLinkUp(peer, LinkId(1), Incarnation(1));
  ASSERT_TRUE(exchange.heard().contains(peer));
  EXPECT_TRUE(exchange.heard().at(peer).linked);
  EXPECT_FALSE(exchange.heard().at(peer).vitals);
  exchange.OnLinkDown(peer, LinkId(1));
  EXPECT_FALSE(exchange.heard().at(peer).linked);
  exchange.OnLinkUp(peer, LinkId(2), Incarnation(1));
  EXPECT_TRUE(exchange.heard().at(peer).linked);
}

TEST(VitalsTest, QuarantinedReplicasSurviveEncoding) {
  std::vector<Vitals> reports = WellMembers(1);
  reports[0].integrity = {7, 2, 3, {{"tenant", true, "its state differs"}}};
  const Integrity decoded = DecodeVitals(EncodeVitals(reports)).value().at(0).integrity;
  EXPECT_EQ(decoded.agreed_index, 7);
  EXPECT_EQ(decoded.quarantined, 2);
  EXPECT_EQ(decoded.differing, 3);
  ASSERT_EQ(decoded.examples.size(), 1u);
  EXPECT_EQ(decoded.examples[0].space, "tenant");
  EXPECT_TRUE(decoded.examples[0].quarantined);
}

TEST(FindingTest, DurationUsesTheNextUnitOnceItReachesTwoOfThatUnit) {
  EXPECT_EQ(SaySeconds(119), "119 s");
  EXPECT_EQ(SaySeconds(120), "2 min");
  EXPECT_EQ(SaySeconds(7199), "119 min");
  EXPECT_EQ(SaySeconds(7200), "2 h");
  EXPECT_EQ(SaySeconds(2 * kSecondsPerDay - 1), "47 h");
  EXPECT_EQ(SaySeconds(2 * kSecondsPerDay), "2 days");
}

TEST(SurveyTest, MissingClientAndPeerCertificatesAreReportedWithTheirFlags) {
  env::TlsOptions files;
  files.certificate_file = files.key_file = files.ca_file = ::testing::TempDir() + "/no-such-folder/missing.pem";
  CertificateSurvey survey;
  survey.AddMember(files, files);
  std::string flags;
  for (const Certificate& certificate : survey.Look()) {
    flags += certificate.flag + " ";
    EXPECT_FALSE(certificate.trouble.empty()) << certificate.flag;
  }
  EXPECT_EQ(flags, "--cert-file --trusted-ca-file --peer-cert-file --peer-trusted-ca-file ");
}

}  // namespace
}  // namespace quorate::server::health
