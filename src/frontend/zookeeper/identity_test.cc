#include "frontend/zookeeper/identity.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <iterator>
#include <optional>
#include <string>
#include <vector>

namespace quorate::frontend::zookeeper {
namespace {

std::optional<coord::Acl> ResolveWithin(const Identity& identity, const coord::Acl& acl, std::int64_t bytes = 1'000) {
  return identity.ResolveAcl(acl, &bytes);
}

TEST(ZooKeeperIdentityTest, AclIsValidOnlyIfItHasEntriesAndEachIdIsWellFormedInAnEnabledScheme) {
  Options options;
  options.schemes = {"digest", "ip", "sasl", "x509"};
  const Identity identity(options);
  const std::vector<coord::AclId> valid = {{"world", "anyone"},     {"ip", "10.0.0.0/8"},  {"digest", "bob:hash"},
                                           {"digest", "bob:hash:"}, {"x509", "CN=a@b@c"},  {"x509", ""},
                                           {"sasl", "bob"},         {"sasl", "bob@REALM"}, {"sasl", "zk/host@REALM"},
                                           {"sasl", "zk/host"},     {"digest", "bob:x"}};
  const std::vector<coord::AclId> invalid = {
      {"world", "bob"}, {"ip", "host"},    {"digest", "bob"}, {"digest", "bob:"},  {"digest", "a:b:c"}, {"x509", "bob"},
      {"auth", ""},     {"sasl", "a@b@c"}, {"sasl", "a@b/c"}, {"sasl", "a/b/c@d"}, {"other", "anyone"}};
  for (const coord::AclId& id : valid) EXPECT_EQ(ResolveWithin(identity, {{1, id}}), (coord::Acl{{1, id}})) << id.id;
  for (const coord::AclId& id : invalid)
    EXPECT_FALSE(ResolveWithin(identity, {{1, valid[0]}, {1, id}})) << id.scheme << ":" << id.id;
  EXPECT_FALSE(ResolveWithin(identity, {}));
}

TEST(ZooKeeperIdentityTest, AuthEntryExpandsOnceToAuthenticatedIdsIfTheyFitTheSizeLimit) {
  Options options;
  options.schemes = {"ip", "sasl"};
  Identity identity(options);
  const coord::AclId bob{"sasl", "bob"}, amy{"sasl", "amy"};
  for (const coord::AclId& id : {{"ip", "10.0.0.1"}, bob, {"x509", "CN=disabled"}, amy}) ASSERT_TRUE(identity.Add(id));
  const coord::Acl requested = {{3, {"auth", ""}}, {3, {"auth", ""}}};
  const std::int64_t bytes = std::ssize(bob.scheme + bob.id + amy.scheme + amy.id);
  EXPECT_EQ(ResolveWithin(identity, requested, bytes), (coord::Acl{{3, bob}, {3, amy}}));
  EXPECT_FALSE(ResolveWithin(identity, requested, bytes - 1));
  EXPECT_EQ(ResolveWithin(identity, {{coord::AclEntry::kAll, {"world", "anyone"}}}, -1), coord::Acl())
      << "the open ACL takes no space";
  EXPECT_FALSE(identity.Authenticate("digest", "bob:secret")) << "the scheme is disabled";
}

TEST(ZooKeeperIdentityTest, IdsBeyondTheLimitsAreRefusedButKnownIdsAreAccepted) {
  const Options options;
  Identity identity(options);
  EXPECT_FALSE(identity.Add({"sasl", std::string(2'049, 'x')}));
  EXPECT_TRUE(identity.Add({"sasl", std::string(2'048, 'x')}));
  for (int i = 1; i < 128; ++i) EXPECT_TRUE(identity.Add({"sasl", std::to_string(i)}));
  EXPECT_FALSE(identity.Add({"sasl", "new"}));
  EXPECT_TRUE(identity.Add({"sasl", "1"}));
  EXPECT_EQ(identity.caller().ids.size(), 128U);
}

TEST(ZooKeeperIdentityTest, OnlyASoleEntryWithAllPermissionsForAnyoneIsStoredAsTheOpenAcl) {
  const Options options;
  const coord::AclEntry anyone{31, {"world", "anyone"}}, host{31, {"ip", "10.0.0.1"}};
  for (const coord::Acl& acl : {coord::Acl{host}, coord::Acl{anyone, host}})
    EXPECT_EQ(ResolveWithin(Identity(options), acl), acl);
}

TEST(ZooKeeperIdentityTest, InvalidIdIsNotReplacedByTheAuthenticatedIds) {
  const Options options;
  Identity identity(options);
  ASSERT_TRUE(identity.Authenticate("digest", "bob:secret"));
  EXPECT_FALSE(ResolveWithin(identity, {{1, {"digest", "bob"}}}));
}

TEST(ZooKeeperIdentityTest, SuperUserBypassesAclsAndGetsOneSuperId) {
  // ZooKeeper's own tests use this digest of "super:test".
  const coord::AclId digest{"digest", "super:D/InIHSb7yEEbrWz8b9l71RjZJU="}, subject{"x509", "CN=root"};
  Options options;
  options.super_users = {digest, subject};
  Identity by_password(options), by_certificate(options), guesser(options);
  EXPECT_TRUE(by_password.Authenticate("digest", "super:test") && by_password.Add(subject));
  EXPECT_TRUE(by_certificate.Add(subject) && guesser.Authenticate("digest", "super:guess"));
  EXPECT_EQ(by_password.caller().ids, (std::vector<coord::AclId>{{"super", ""}, digest, subject}));
  EXPECT_EQ(by_certificate.caller().ids, (std::vector<coord::AclId>{{"super", "CN=root"}, subject}));
  EXPECT_TRUE(by_password.caller().super && by_certificate.caller().super);
  EXPECT_FALSE(guesser.caller().super);
}

TEST(ZooKeeperIdentityTest, AuthRequestOnlyConfirmsTheIpAndX509IdsThatTheConnectionHas) {
  const Options options;
  Identity identity(options);
  for (const std::string scheme : {"ip", "x509", "sasl"}) {
    EXPECT_FALSE(identity.Authenticate(scheme, "id"));
    identity.Add({scheme, "id"});
    EXPECT_EQ(identity.Authenticate(scheme, "other"), scheme != "sasl");
  }
  EXPECT_EQ(identity.caller().ids.size(), 3U);
}

}  // namespace
}  // namespace quorate::frontend::zookeeper
