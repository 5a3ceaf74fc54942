// Every method that there is, called by everybody who should not: with no token, with wrong ones, with one that has
// ended, and by a user without any permission. The methods come from the table itself: a new one without a rule, or one
// about keys without an example here, turns this red.
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "frontend/etcd/auth/auth_gate.h"
#include "frontend/etcd/testing/auth_fixture.h"
#include "quorate/transactions.pb.h"

namespace quorate::frontend::etcd {
namespace {

class AuthMatrixTest : public AuthFixture {
 protected:
  AuthMatrixTest() {
    Change(coord::AddUser{"nil", Hashed("nilpw"), false});
    Change(coord::LeaseGrantRequest{7, 9'000'000'000});
    coord::PutRequest put;
    put.key = "k";
    put.lease = 7;
    Change(put);
    examples_["/etcdserverpb.KV/Range"] = Example<etcdserverpb::RangeRequest>([](auto* r) { r->set_key("k"); });
    examples_["/etcdserverpb.KV/RangeStream"] = examples_["/etcdserverpb.KV/Range"];
    examples_["/etcdserverpb.KV/Put"] = Example<etcdserverpb::PutRequest>([](auto* r) { r->set_key("k"); });
    examples_["/etcdserverpb.KV/DeleteRange"] =
        Example<etcdserverpb::DeleteRangeRequest>([](auto* r) { r->set_key("k"); });
    examples_["/etcdserverpb.KV/Txn"] =
        Example<etcdserverpb::TxnRequest>([](auto* r) { r->add_failure()->mutable_request_range()->set_key("k"); });
    examples_["/etcdserverpb.Lease/LeaseRevoke"] =
        Example<etcdserverpb::LeaseRevokeRequest>([](auto* r) { r->set_id(7); });
    examples_["/etcdserverpb.Lease/LeaseKeepAlive"] =
        Example<etcdserverpb::LeaseKeepAliveRequest>([](auto* r) { r->set_id(7); });
    examples_["/etcdserverpb.Watch/Watch"] =
        Example<etcdserverpb::WatchRequest>([](auto* r) { r->mutable_create_request()->set_key("k"); });
    // Keys here are of their own field, name, whose key begins with it; it is the first of each message.
    for (const char* path : {"/v3lockpb.Lock/Lock", "/v3lockpb.Lock/Unlock", "/v3electionpb.Election/Campaign",
                             "/v3electionpb.Election/Leader", "/v3electionpb.Election/Observe"}) {
      examples_[path] = std::string("\x0a\x01k", 3);
    }
    for (const char* path : {"/v3electionpb.Election/Proclaim", "/v3electionpb.Election/Resign"}) {
      examples_[path] = std::string("\x0a\x06\x0a\x01k\x12\x01k", 8);  // of leader {name, key}
    }
    const std::string locks = "/quorate.v1.Locks/", name = "\x0a\x01k";
    for (const char* path : {"Acquire", "Hold"}) examples_[locks + path] = name + "\x30\x64";  // a TTL
    for (const char* path : {"Guard", "Unguard"}) examples_[locks + path] = name + "\x12\x01p";
    for (const char* path : {"Renew", "Release", "ReleasePartitions", "FollowPartitions", "AwaitEnd", "Check"})
      examples_[locks + path] = name + "\x10\x01\x18\x01";
    examples_["/quorate.v1.Keys/Increment"] = name;
    examples_["/quorate.v1.Transactions/Begin"] = examples_["/quorate.v1.Transactions/List"] = "";
    for (const char* path : {"Decide", "Abort", "Get", "Prepare"}) {  // an id is the first field of each
      examples_[std::string("/quorate.v1.Transactions/") + path] =
          "\x0a\x0f"
          "1766327211123-a";
    }
    examples_["/quorate.v1.Transactions/Resolve"] =
        Example<quorate::v1::ResolveRequest>([](auto* r) { r->set_accept_restored(true); });
  }
  template <class Request, class Fill>
  static std::string Example(Fill fill) {
    Request request;
    fill(&request);
    return request.SerializeAsString();
  }
  // What the server says to `token`'s call: an error's text, a refused watch's, or "ok".
  std::string Said(const std::string& path, const std::optional<std::string>& token) {
    FakeCall call;
    if (token) call.headers["token"] = *token;
    const auto handler = frontend_.Open(path, call);
    if (handler == nullptr) return "not opened";
    executor_.RunReady();
    const auto example = examples_.find(path);
    if (!call.finished.has_value()) handler->OnMessage(example == examples_.end() ? std::string() : example->second);
    if (!call.finished.has_value() && RuleOf(path) != Rule::kStream) handler->OnHalfClose();
    executor_.RunReady();
    handler->OnDone();
    if (call.finished.has_value() && !call.finished->ok()) return call.finished->message();
    if (path == "/etcdserverpb.Watch/Watch" && !call.sent.empty()) {
      etcdserverpb::WatchResponse response;
      EXPECT_TRUE(response.ParseFromString(call.sent.front()));
      const std::string reason = response.cancel_reason();
      return reason.empty() ? "ok" : reason.substr(reason.find("desc = ") + 7);
    }
    return "ok";
  }
  bool NeedsNobody(const std::string& said) { return said != kNobody && said != kBadToken && said != kDenied; }

  std::map<std::string, std::string> examples_;
};

TEST_F(AuthMatrixTest, EveryMethodThatTouchesKeysHasAnExample) {
  const std::vector<std::string> methods = EtcdFrontend::Methods();
  EXPECT_GE(methods.size(), 42u);
  for (const std::string& path : methods) {
    const bool keys = RuleOf(path) == Rule::kKeys || RuleOf(path) == Rule::kStream;
    EXPECT_TRUE(!keys || examples_.contains(path)) << path << " needs an example here";
  }
}

TEST_F(AuthMatrixTest, WithoutATokenNothingIsAnswered) {
  const std::uint64_t hash = backend_.machine().StateHash();
  for (const std::string& path : EtcdFrontend::Methods()) {
    const std::string said = Said(path, std::nullopt);
    if (RuleOf(path) == Rule::kAnyone) {
      EXPECT_TRUE(NeedsNobody(said)) << path << said;
    } else {
      EXPECT_EQ(said, kNobody) << path;
    }
  }
  EXPECT_EQ(backend_.machine().StateHash(), hash);
}

TEST_F(AuthMatrixTest, WithAWrongTokenNothingIsAnswered) {
  const std::string good = Token("root");
  std::string changed = good;
  changed[3] = changed[3] == 'x' ? 'y' : 'x';
  const std::uint64_t hash = backend_.machine().StateHash();
  for (const std::string& token : {std::string(), std::string("root"), changed, good + "0", good.substr(1), good + ".",
                                   "x" + good, std::string("abcdefghijklmnop.18446744073709551616"),
                                   std::string("abcdefghijklmnop.-1"), std::string(10'000, '.')}) {
    for (const std::string& path : EtcdFrontend::Methods()) {
      const std::string said = Said(path, token);
      // The node checks the tokens of Transactions/Run (tests/transactions/cross_space_test.py).
      if (RuleOf(path) == Rule::kAnyone) {
        EXPECT_TRUE(NeedsNobody(said)) << path << said;
      } else {
        EXPECT_EQ(said, kBadToken) << path << " with " << token;
      }
    }
  }
  EXPECT_EQ(backend_.machine().StateHash(), hash);
}

TEST_F(AuthMatrixTest, WithATokenThatHasEndedNothingIsAnswered) {
  const std::string token = Token("root");
  executor_.Advance(301'000'000'000);
  backend_.Tick();
  executor_.RunReady();
  const std::uint64_t hash = backend_.machine().StateHash();
  for (const std::string& path : EtcdFrontend::Methods()) {
    if (RuleOf(path) == Rule::kAnyone) continue;
    EXPECT_EQ(Said(path, token), kBadToken) << path;
  }
  EXPECT_EQ(backend_.machine().StateHash(), hash);
}

TEST_F(AuthMatrixTest, AUserWithoutPermissionsGetsNothingOfOthers) {
  const std::string token = Token("nil");
  const Revision revision = backend_.machine().revision();  // a refused command leaves the time of its stamp
  // A lease is anybody's to have; Lock and Campaign begin with one (the next test).
  const std::set<std::string> lease_first = {"/etcdserverpb.Lease/LeaseGrant", "/v3lockpb.Lock/Lock",
                                             "/v3electionpb.Election/Campaign"};
  for (const std::string& path : EtcdFrontend::Methods()) {
    if (lease_first.contains(path)) continue;
    const std::string said = Said(path, token);
    if (path == "/v3electionpb.Election/Observe") {  // etcd's words for whatever ends it
      EXPECT_EQ(said, "election: observe closed early");
      continue;
    }
    switch (RuleOf(path)) {
      case Rule::kAnyone:
        EXPECT_TRUE(NeedsNobody(said)) << path << said;
        break;
      case Rule::kUser:  // of others' they get nothing either: the methods' own tests
        EXPECT_TRUE(NeedsNobody(said) || path == "/etcdserverpb.Auth/UserGet" || path == "/etcdserverpb.Auth/RoleGet" ||
                    path == "/etcdserverpb.Lease/LeaseLeases")
            << path << said;
        break;
      default:
        EXPECT_EQ(said, kDenied) << path;
    }
  }
  EXPECT_EQ(backend_.machine().revision(), revision);
}

TEST_F(AuthMatrixTest, ARefusedLockOrCandidacyLeavesNoLeaseBehind) {
  const std::string token = Token("nil");
  const std::size_t leases = backend_.machine().Leases().size();
  for (const char* path : {"/v3lockpb.Lock/Lock", "/v3electionpb.Election/Campaign"}) {
    EXPECT_EQ(Said(path, token), kDenied) << path;
  }
  EXPECT_EQ(backend_.machine().Leases().size(), leases);
}

TEST_F(AuthMatrixTest, OfOthersUsersRolesAndLeasesNothingIsTold) {
  const std::string token = Token("nil");
  etcdserverpb::AuthUserGetRequest user;
  user.set_name("ann");
  EXPECT_EQ(CallAs<etcdserverpb::AuthUserGetResponse>(token, "Auth/UserGet", user).status().message(), kDenied);
  user.set_name("nil");
  EXPECT_TRUE(CallAs<etcdserverpb::AuthUserGetResponse>(token, "Auth/UserGet", user).ok());
  etcdserverpb::AuthRoleGetRequest role;
  role.set_role("anns");
  EXPECT_EQ(CallAs<etcdserverpb::AuthRoleGetResponse>(token, "Auth/RoleGet", role).status().message(), kDenied);
  etcdserverpb::LeaseTimeToLiveRequest ttl;
  ttl.set_id(7);
  EXPECT_TRUE(CallAs<etcdserverpb::LeaseTimeToLiveResponse>(token, "Lease/LeaseTimeToLive", ttl).ok());
  ttl.set_keys(true);
  EXPECT_EQ(CallAs<etcdserverpb::LeaseTimeToLiveResponse>(token, "Lease/LeaseTimeToLive", ttl).status().message(),
            kDenied);
  EXPECT_EQ(CallAs<etcdserverpb::LeaseLeasesResponse>(token, "Lease/LeaseLeases", etcdserverpb::LeaseLeasesRequest())
                .status()
                .message(),
            kDenied);
}

}  // namespace
}  // namespace quorate::frontend::etcd
