#include "env/posix/certificate_names.h"

#include <gtest/gtest.h>

#include "env/posix/pem_file.h"
#include "env/posix/tls_testing.h"

namespace quorate::env {
namespace {

class CertificateNamesTest : public ::testing::Test {
 protected:
  CertificatePtr Issue(const std::string& name, const std::string& alternatives) {
    ca_.Issue(name, folder_.File("c.pem"), folder_.File("c.key"), alternatives);
    return std::move(ReadCertificates("certificate", folder_.File("c.pem")).value().front());
  }

  TestFolder folder_;
  TestCa ca_{"test CA"};
};

// The expected results are those of Go's VerifyHostname, except where a comment says that etcd differs.
TEST_F(CertificateNamesTest, HostMatchingFollowsGoRules) {
  struct Case {
    const char* alt_names;
    const char* host;
    bool matches;
  };
  for (const Case& test_case : {
           Case{"DNS:localhost", "localhost", true},
           {"DNS:LocalHost", "lOCALhOST", true},
           {"DNS:localhost", "localhost.", true},
           {"DNS:a.example.", "a.example.", true},
           {"DNS:a.example.", "a.example", false},
           {"DNS:a.example", "b.example", false},
           {"DNS:*.example", "a.example", true},  // A pattern with one dot is enough.
           {"DNS:*.my_net", "etcd-1.my_net", true},
           {"DNS:*.etcd.default.svc", "etcd-0.etcd.default.svc.", true},
           {"DNS:*.example", "a.b.example", false},
           {"DNS:*.example", "example", false},
           {"DNS:*.example", ".example", false},
           {"DNS:*", "localhost", true},
           {"DNS:*", "a.example", false},
           {"DNS:a*.example", "ab.example", false},
           {"DNS:a.*.example", "a.b.example", false},
           {"IP:127.0.0.1", "127.0.0.1", true},
           {"IP:127.0.0.1", "::ffff:127.0.0.1", true},
           {"IP:127.0.0.1", "127.0.0.2", false},
           {"DNS:127.0.0.1", "127.0.0.1", false},
           {"DNS:*.0.0.1", "127.0.0.1", false},
           {"IP:::1", "::1", true},
           {"IP:fe80::1", "fe80::1%eth0", true},  // etcd does not match this.
           {"IP:fe80::2", "fe80::1%eth0", false},
           {"DNS:localhost", "fe80::1%eth0", false},
           {"DNS:fe80::1%eth0", "fe80::1%eth0", true},
           {"email:localhost", "localhost", false},
       }) {
    EXPECT_EQ(MatchesHost(Issue("localhost", test_case.alt_names).get(), test_case.host), test_case.matches)
        << test_case.alt_names << " " << test_case.host;
  }
}

TEST_F(CertificateNamesTest, UntrustedNamesAreSanitizedForLogging) {
  const CertificatePtr certificate = Issue("a\nb\"c", "DNS:localhost,IP:::1");
  EXPECT_EQ(QuotedSubject(certificate.get()), "\"a?b?c\"");
  EXPECT_EQ(QuotedIssuer(certificate.get()), "\"test CA\"");
  EXPECT_EQ(FormatAltNames(certificate.get()), "DNS:localhost, IP:::1");
  EXPECT_LT(FormatAltNames(Issue("a", "DNS:" + std::string(5'000, 'x')).get()).size(), 210u);
}

}  // namespace
}  // namespace quorate::env
