#include "server/health/access.h"

#include <gtest/gtest.h>

namespace quorate::server::health {
namespace {

using Listens = ListenerAccess;

AccessReport ReportOfDefault(std::vector<ListenerAccess> listeners) {
  return {std::move(listeners), {{true, false, false, {}, {}}}};
}

Severity SeverityOfAccess(const AccessReport& n1, const AccessReport& n2 = {}) {
  return CheckAccess({{"n1", &n1}, {"n2", &n2}}).at(0).severity;
}

TEST(AccessCheckTest, OpenPeerPortIsAWarningOnlyIfOtherMachinesReachItAndClientsAreKeptOut) {
  const auto severity = [](const char* clients, const char* peers) {
    return SeverityOfAccess(ReportOfDefault({{Listens::kEtcd, clients}, {Listens::kPeer, peers}}));
  };
  EXPECT_EQ(severity(Listens::kCertificate, Listens::kOpen), Severity::kWarning);
  EXPECT_EQ(severity(Listens::kCertificate, Listens::kLoopback), Severity::kNote);
  EXPECT_EQ(severity(Listens::kCertificate, Listens::kCertificate), Severity::kNote);
  EXPECT_EQ(severity(Listens::kOpen, Listens::kOpen), Severity::kNote);
  EXPECT_EQ(severity(Listens::kOpen, Listens::kCertificate), Severity::kNote);
}

TEST(AccessCheckTest, OneMemberWithoutClientCertificatesIsAWarning) {
  const AccessReport secured = ReportOfDefault({{Listens::kEtcd, Listens::kCertificate}});
  EXPECT_EQ(SeverityOfAccess(secured, ReportOfDefault({{Listens::kEtcd, Listens::kOpen}})), Severity::kWarning);
  EXPECT_EQ(SeverityOfAccess(secured, ReportOfDefault({{Listens::kEtcd, Listens::kSocketFile}})), Severity::kNote);
}

TEST(AccessCheckTest, DnsExposesAProtectedCatalogueUnlessAclsDeny) {
  const auto severity = [](const char* dns) {
    return SeverityOfAccess(ReportOfDefault({{Listens::kConsul, Listens::kCertificate}, {Listens::kDns, dns}}));
  };
  EXPECT_EQ(severity(Listens::kOpen), Severity::kWarning);
  EXPECT_EQ(severity(Listens::kAclDeny), Severity::kNote);
}

TEST(AccessCheckTest, PortBoundToDefaultExposesASpaceWithUsersWhileDefaultHasNone) {
  AccessReport report;
  report.Add({true, false, false, {{Listens::kEtcd, Listens::kOpen}}, {}});
  report.Add({false, true, false, {{Listens::kEtcd, Listens::kOpen}}, {"tenant"}});
  EXPECT_EQ(CheckAccess({{"n1", &report}}).at(1).what,
            "space tenant: default's etcd port exposes what the space's own etcd port protects");
  report.spaces[0].users = true;
  EXPECT_EQ(CheckAccess({{"n1", &report}}).at(1).severity, Severity::kNote);
}

TEST(AccessCheckTest, ReportsOfOlderAndNewerBuildsCauseNoFinding) {
  const AccessReport older;
  const AccessReport newer = ReportOfDefault({{"gopher", Listens::kOpen}, {Listens::kConsul, "iris-scan"}});
  EXPECT_TRUE(CheckAccess({{"n1", &older}, {"n2", &newer}}).empty());
}

TEST(AccessCheckTest, ReportDoesNotGrowWithTheNumberOfSpaces) {
  AccessReport report;
  for (int i = 0; i < 10'000; ++i) report.Add({false, i % 2 == 0, false, {}, {std::to_string(i)}});
  ASSERT_EQ(report.spaces.size(), 2);
  EXPECT_EQ(report.spaces[0].names.size(), 5);
  EXPECT_TRUE(report.spaces[0].more);
}

TEST(AccessCheckTest, FixThatClosesSeveralPortsIsListedOnce) {
  const AccessReport n1 =
      ReportOfDefault({{Listens::kEtcd, Listens::kCertificate}, {Listens::kConsul, Listens::kOpen}});
  const AccessReport n2 = ReportOfDefault({{Listens::kConsul, Listens::kAclAllow}, {Listens::kPeer, Listens::kOpen}});
  const Finding finding = CheckAccess({{"n1", &n1}, {"n2", &n2}}).at(0);
  ASSERT_EQ(finding.mend.size(), 2u);
  EXPECT_NE(finding.mend[0].text.find("acl.default_policy=deny"), std::string::npos);
  EXPECT_NE(finding.mend[1].text.find("--peer-cert-file"), std::string::npos);
}

}  // namespace
}  // namespace quorate::server::health
