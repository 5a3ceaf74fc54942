// Users, roles, passwords and tokens over the wire.
#include "frontend/etcd/auth/auth_service.h"

#include <gmock/gmock.h>

#include "base/time_units.h"
#include "frontend/etcd/testing/auth_fixture.h"

namespace quorate::frontend::etcd {
namespace {

using testing::ElementsAre;
using testing::MatchesRegex;

class AuthServiceTest : public AuthFixture {};

TEST(PasswordTest, IsHashedByBcryptWithItsSalt) {
  const std::string hash = HashPassword("secret", 4, "0123456789abcdef");
  EXPECT_THAT(hash, MatchesRegex("\\$2b\\$04\\$.{53}"));
  EXPECT_TRUE(PasswordIs("secret", hash));
  EXPECT_FALSE(PasswordIs("Secret", hash));
  EXPECT_FALSE(PasswordIs("secret", "nonsense"));
  EXPECT_NE(HashPassword("secret", 4, "0123456789abcdeg"), hash);
  EXPECT_TRUE(PasswordIs("U*U", "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW")) << "etcd's own kind";
}

TEST(PasswordTest, ComparesAnyBytesAsEtcdDoes) {
  const std::string longest(kPasswordBytesMax, 'x');
  const std::string hash = HashPassword(longest, 4, "0123456789abcdef");
  for (const std::size_t length : {72, 73, 511, 512, 100'000}) {
    EXPECT_TRUE(PasswordIs(std::string(length, 'x'), hash)) << "bcrypt reads 72 bytes: " << length;
    EXPECT_FALSE(PasswordIs(std::string(length, 'y'), hash)) << length;
  }
  EXPECT_TRUE(PasswordIs(longest + '\0', hash));
  EXPECT_FALSE(PasswordIs(std::string("U*U\0x", 5), "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW"));
  EXPECT_TRUE(PasswordIs("", HashPassword("", 4, "0123456789abcdef")));
}

TEST_F(AuthServiceTest, WhoShowsThePasswordGetsAToken) {
  EXPECT_THAT(Authenticate("ann", "annpw").value(), MatchesRegex("[a-zA-Z]{16}\\.[0-9]+"));
  ExpectError(Authenticate("ann", "other").status(), StatusCode::kInvalidArgument,
              "etcdserver: authentication failed, invalid user ID or password");
  ExpectError(Authenticate("nobody", "annpw").status(), StatusCode::kInvalidArgument,
              "etcdserver: authentication failed, invalid user ID or password");
  for (const std::string name : {"nobody", "ann"}) {
    for (const std::string& password : {std::string(), std::string(512, 'x'), std::string("annpw\0x", 7)}) {
      ExpectError(Authenticate(name, password).status(), StatusCode::kInvalidArgument,
                  "etcdserver: authentication failed, invalid user ID or password");
    }
  }
  Change(coord::AddUser{"cert", "", true});
  EXPECT_EQ(Authenticate("cert", "").status().message(),
            "auth: authentication failed, password was given for no password user");
  const std::string token = Token("ann");
  EXPECT_TRUE(PutAs(token, "a/1").ok());
  EXPECT_EQ(PutAs(token, "b").message(), kDenied);
  EXPECT_TRUE(PutAs("Bearer " + Token("root"), "b").ok());
}

TEST_F(AuthServiceTest, ATokenIsProlongedByUseAndEndsWithoutIt) {
  const std::string token = Token("ann");
  for (int i = 0; i < 5; ++i) {
    executor_.Advance(200 * kSecond);
    EXPECT_TRUE(GetAs(token, "a/1").ok()) << i;
    executor_.Advance(2 * kSecond);
  }
  executor_.Advance(301 * kSecond);
  backend_.Tick();
  executor_.RunReady();
  ExpectError(GetAs(token, "a/1"), StatusCode::kUnauthenticated, kBadToken);
  EXPECT_TRUE(backend_.machine().auth().tokens().empty());
}

TEST_F(AuthServiceTest, TokensEndWithThePasswordTheUserAndAuthItself) {
  const std::string ann = Token("ann");
  const std::string root = Token("root");
  etcdserverpb::AuthUserChangePasswordRequest change;
  change.set_name("ann");
  change.set_password("new");
  EXPECT_TRUE(CallAs<etcdserverpb::AuthUserChangePasswordResponse>(root, "Auth/UserChangePassword", change).ok());
  EXPECT_EQ(GetAs(ann, "a/1").message(), kBadToken);
  EXPECT_FALSE(Authenticate("ann", "annpw").ok());
  const std::string again = Authenticate("ann", "new").value();
  EXPECT_TRUE(GetAs(again, "a/1").ok());
  etcdserverpb::AuthUserDeleteRequest erase;
  erase.set_name("ann");
  EXPECT_TRUE(CallAs<etcdserverpb::AuthUserDeleteResponse>(root, "Auth/UserDelete", erase).ok());
  EXPECT_EQ(GetAs(again, "a/1").message(), kBadToken);
  EXPECT_TRUE(
      CallAs<etcdserverpb::AuthDisableResponse>(root, "Auth/AuthDisable", etcdserverpb::AuthDisableRequest()).ok());
  EXPECT_TRUE(GetAs(again, "anything").ok()) << "nobody is asked any more";
  Change(coord::AuthEnable{});
  EXPECT_EQ(GetAs(root, "anything").message(), kBadToken);
}

TEST_F(AuthServiceTest, RolesMoveOnUnderAToken) {
  const std::string token = Token("ann");
  EXPECT_EQ(GetAs(token, "x").message(), kDenied);
  Grant("anns", coord::Permission::Type::kRead, "x", "");
  EXPECT_TRUE(GetAs(token, "x").ok()) << "a simple token is of no particular revision";
}

TEST_F(AuthServiceTest, WhatWasRefusedForAnOldRevisionIsAskedAgain) {
  const std::string token = Token("ann");
  FakeCall call;
  call.headers["token"] = token;
  etcdserverpb::PutRequest request;
  request.set_key("a/1");
  const auto handler = frontend_.Open("/etcdserverpb.KV/Put", call);
  backend_.propose_later = true;  // the command is on its way while the roles change
  handler->OnMessage(request.SerializeAsString());
  backend_.propose_later = false;
  Change(coord::AddRole{"other"});
  backend_.ProposeHeld();
  executor_.RunReady();
  ASSERT_TRUE(call.finished.has_value());
  EXPECT_TRUE(call.finished->ok()) << call.finished->message();
  handler->OnDone();
}

TEST_F(AuthServiceTest, UsersAndRolesOverTheWire) {
  const std::string root = Token("root");
  etcdserverpb::AuthUserAddRequest add;
  add.set_name("bob");
  add.set_password("bobpw");
  EXPECT_TRUE(CallAs<etcdserverpb::AuthUserAddResponse>(root, "Auth/UserAdd", add).ok());
  EXPECT_TRUE(Authenticate("bob", "bobpw").ok());
  add.set_name("long");
  add.set_password(std::string(73, 'x'));
  EXPECT_EQ(CallAs<etcdserverpb::AuthUserAddResponse>(root, "Auth/UserAdd", add).status().message(),
            "bcrypt: password length exceeds 72 bytes");
  const auto users =
      CallAs<etcdserverpb::AuthUserListResponse>(root, "Auth/UserList", etcdserverpb::AuthUserListRequest()).value();
  EXPECT_THAT(users.users(), ElementsAre("ann", "bob", "root"));
  etcdserverpb::AuthRoleGrantPermissionRequest grant;
  grant.set_name("anns");
  const auto granted = [&] {
    return CallAs<etcdserverpb::AuthRoleGrantPermissionResponse>(root, "Auth/RoleGrantPermission", grant).status();
  };
  EXPECT_EQ(granted().message(), "etcdserver: permission not given");
  grant.mutable_perm()->set_key("z");
  grant.mutable_perm()->set_range_end("a");
  EXPECT_EQ(granted().message(), "etcdserver: invalid auth management");
  grant.mutable_perm()->set_permtype(static_cast<authpb::Permission::Type>(9));
  EXPECT_EQ(granted().message(), "etcdserver: invalid auth management");
  grant.mutable_perm()->set_range_end("");
  grant.mutable_perm()->set_permtype(authpb::Permission::READ);
  EXPECT_TRUE(granted().ok());
  etcdserverpb::AuthRoleGetRequest get;
  get.set_role("anns");
  const auto role = CallAs<etcdserverpb::AuthRoleGetResponse>(Token("ann"), "Auth/RoleGet", get).value();
  ASSERT_EQ(role.perm_size(), 4);
  EXPECT_EQ(role.perm(3).key(), "z");
  EXPECT_GT(role.header().cluster_id(), 0u);
}

TEST_F(AuthServiceTest, ATokenFromTheFutureIsWaitedForAndThenJudged) {
  FakeCall call;
  call.headers["token"] = "abcdefghijklmnop.1000000";
  etcdserverpb::RangeRequest request;
  request.set_key("a/1");
  const int barriers = backend_.barriers;
  ExpectError(CallOn<etcdserverpb::RangeResponse>(&call, "KV/Range", request.SerializeAsString()).status(),
              StatusCode::kUnauthenticated, kBadToken);
  EXPECT_EQ(backend_.barriers, barriers + 1);
}

TEST_F(AuthServiceTest, WhoIsRefusedForBeingUnknownHereIsAskedForBehindABarrier) {
  const std::string token = Token("ann");
  FakeCall call;
  call.headers["token"] = token;
  const auto handler = frontend_.Open("/etcdserverpb.Auth/UserList", call);
  handler->OnMessage("");
  EXPECT_FALSE(call.finished.has_value()) << "perhaps this member has not heard of it yet";
  Change(coord::GrantRole{"ann", "root"});
  executor_.RunReady();
  ASSERT_TRUE(call.finished.has_value());
  EXPECT_TRUE(call.finished->ok()) << call.finished->message();
  handler->OnDone();
}

}  // namespace
}  // namespace quorate::frontend::etcd
