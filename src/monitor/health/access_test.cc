#include "monitor/health/access.h"

#include <gtest/gtest.h>

// Tests which combinations of listeners the `access` check reports as a warning, and which as a note.
namespace quorate::server::health {
namespace {

using Listener = ListenerAccess;

AccessReport ReportOfDefault(std::vector<ListenerAccess> listeners) {
  return {std::move(listeners), {{true, false, false, {}, {}}}};
}

Severity SeverityOfAccess(const AccessReport& n1, const AccessReport& n2 = {}) {
  return CheckAccess({{"n1", &n1}, {"n2", &n2}}).at(0).severity;
}

TEST(AccessCheckTest, OpenPeerPortIsAWarningOnlyIfOtherMachinesReachItAndClientsAreKeptOut) {
  const auto severity = [](const char* clients, const char* peers) {
    return SeverityOfAccess(ReportOfDefault({{Listener::kEtcd, clients}, {Listener::kPeer, peers}}));
  };
  EXPECT_EQ(severity(Listener::kCertificate, Listener::kOpen), Severity::kWarning);
  EXPECT_EQ(severity(Listener::kCertificate, Listener::kLoopback), Severity::kNote);
  EXPECT_EQ(severity(Listener::kCertificate, Listener::kCertificate), Severity::kNote);
  EXPECT_EQ(severity(Listener::kOpen, Listener::kOpen), Severity::kNote);
  EXPECT_EQ(severity(Listener::kOpen, Listener::kCertificate), Severity::kNote);
}

TEST(AccessCheckTest, OneMemberWithoutClientCertificatesIsAWarning) {
  const AccessReport secured = ReportOfDefault({{Listener::kEtcd, Listener::kCertificate}});
  EXPECT_EQ(SeverityOfAccess(secured, ReportOfDefault({{Listener::kEtcd, Listener::kOpen}})), Severity::kWarning);
  EXPECT_EQ(SeverityOfAccess(secured, ReportOfDefault({{Listener::kEtcd, Listener::kSocketFile}})), Severity::kNote);
}

TEST(AccessCheckTest, OneMemberWithoutRequireAuthIsAWarning) {
  const AccessReport with = ReportOfDefault({{Listener::kEtcd, Listener::kCredentials}});
  const AccessReport without = ReportOfDefault({{Listener::kEtcd, Listener::kCertificate}});
  const Finding mixed = CheckAccess({{"n1", &with}, {"n2", &without}}).back();
  EXPECT_EQ(mixed.severity, Severity::kWarning);
  EXPECT_TRUE(mixed.message.starts_with("--require-auth is missing on n2")) << mixed.message;
  EXPECT_EQ(CheckAccess({{"n1", &with}, {"n2", &with}}).back().severity, Severity::kNote);
}

TEST(AccessCheckTest, DnsExposesAProtectedCatalogueUnlessAclsDeny) {
  const auto severity = [](const char* dns) {
    return SeverityOfAccess(ReportOfDefault({{Listener::kConsul, Listener::kCertificate}, {Listener::kDns, dns}}));
  };
  EXPECT_EQ(severity(Listener::kOpen), Severity::kWarning);
  EXPECT_EQ(severity(Listener::kAclDeny), Severity::kNote);
}

TEST(AccessCheckTest, PortBoundToDefaultExposesASpaceWithUsersWhileDefaultHasNone) {
  AccessReport report;
  report.Add({true, false, false, {{Listener::kEtcd, Listener::kOpen}}, {}});
  report.Add({false, true, false, {{Listener::kEtcd, Listener::kOpen}}, {"tenant"}});
  EXPECT_EQ(CheckAccess({{"n1", &report}}).at(1).message,
            "space tenant: default's etcd port exposes what the space's own etcd port protects");
  report.spaces[0].has_users = true;
  EXPECT_EQ(CheckAccess({{"n1", &report}}).at(1).severity, Severity::kNote);
}

TEST(AccessCheckTest, ReportsOfOlderAndNewerBuildsCauseNoFinding) {
  const AccessReport older;
  const AccessReport newer = ReportOfDefault({{"gopher", Listener::kOpen}, {Listener::kConsul, "iris-scan"}});
  EXPECT_TRUE(CheckAccess({{"n1", &older}, {"n2", &newer}}).empty());
}

TEST(AccessCheckTest, ReportDoesNotGrowWithTheNumberOfSpaces) {
  AccessReport report;
  for (int i = 0; i < 10'000; ++i) report.Add({false, i % 2 == 0, false, {}, {std::to_string(i)}});
  ASSERT_EQ(report.spaces.size(), 2);
  EXPECT_EQ(report.spaces[0].names.size(), 5);
  EXPECT_TRUE(report.spaces[0].has_more_names);
}

TEST(AccessCheckTest, FixThatClosesSeveralPortsIsListedOnce) {
  const AccessReport n1 =
      ReportOfDefault({{Listener::kEtcd, Listener::kCertificate}, {Listener::kConsul, Listener::kOpen}});
  const AccessReport n2 =
      ReportOfDefault({{Listener::kConsul, Listener::kAclAllow}, {Listener::kPeer, Listener::kOpen}});
  const Finding finding = CheckAccess({{"n1", &n1}, {"n2", &n2}}).at(0);
  ASSERT_EQ(finding.fixes.size(), 2u);
  EXPECT_NE(finding.fixes[0].text.find("acl.default_policy=deny"), std::string::npos);
  EXPECT_NE(finding.fixes[1].text.find("--peer-cert-file"), std::string::npos);
}

}  // namespace
}  // namespace quorate::server::health
