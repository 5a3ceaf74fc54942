// For the tests of auth: a cluster in which it is enabled, with root (password "rootpw") and ann ("annpw"), who may
// read and write what begins with "a/", read [r, s) and write w.
//
// Thread rule: the test's thread.
#pragma once

#include <string>
#include <utility>

#include "frontend/etcd/rpc_methods.h"
#include "frontend/etcd/testing/frontend_fixture.h"

namespace quorate::frontend::etcd {

inline Options QuickAuth(Options options = {}) {
  options.auth.bcrypt_cost = kBcryptCostMin;
  options.auth.hash_apart = false;
  return options;
}

inline Rule RuleOf(std::string_view path) {
  return FindRpcMethod(path)->rule;
}

class AuthFixture : public FrontendTest {
 protected:
  explicit AuthFixture(Options options = {}) : FrontendTest(QuickAuth(std::move(options))) {
    backend_.RaiseFeatureLevel({}, coord::kFeatureLevelMax);
    Change(coord::AddUser{"root", Hashed("rootpw"), false});
    Change(coord::GrantRole{"root", "root"});
    Change(coord::AddRole{"anns"});
    Grant("anns", coord::Permission::Type::kReadWrite, "a/", "a0");
    Grant("anns", coord::Permission::Type::kRead, "r", "s");
    Grant("anns", coord::Permission::Type::kWrite, "w", "");
    Change(coord::AddUser{"ann", Hashed("annpw"), false});
    Change(coord::GrantRole{"ann", "anns"});
    Change(coord::AuthEnable{});
  }
  static std::string Hashed(const std::string& password) {
    return HashPassword(password, kBcryptCostMin, "0123456789abcdef");
  }
  // Beside the frontend, by whoever may.
  void Change(coord::CommandBody body) {
    coord::RequestContext context;
    context.who = coord::ServerIdentity();
    Status status = Status::Internal("no answer");
    backend_.Propose(context, coord::Command{{}, std::move(body)}, [&](const Result<coord::CommandOutcome>& outcome) {
      status = outcome.ok() ? outcome->status : outcome.status();
    });
    executor_.RunReady();
    EXPECT_TRUE(status.ok()) << status.message();
  }
  void Grant(const std::string& role, coord::Permission::Type type, const std::string& key, const std::string& end) {
    Change(coord::GrantPermission{role, {type, key, end}});
  }

  Result<std::string> Authenticate(const std::string& name, const std::string& password) {
    etcdserverpb::AuthenticateRequest request;
    request.set_name(name);
    request.set_password(password);
    const auto answer = Call<etcdserverpb::AuthenticateResponse>("Auth/Authenticate", request);
    if (!answer.ok()) return answer.status();
    return answer->token();
  }
  std::string Token(const std::string& name) { return Authenticate(name, name + "pw").value(); }
  template <class Answer>
  Result<Answer> CallAs(const std::string& token, const std::string& method,
                        const google::protobuf::MessageLite& request) {
    FakeCall call;
    if (!token.empty()) call.headers["token"] = token;
    return CallOn<Answer>(&call, method, request.SerializeAsString());
  }
  Status PutAs(const std::string& token, const std::string& key) {
    etcdserverpb::PutRequest request;
    request.set_key(key);
    return CallAs<etcdserverpb::PutResponse>(token, "KV/Put", request).status();
  }
  Status GetAs(const std::string& token, const std::string& key, const std::string& end = {}) {
    etcdserverpb::RangeRequest request;
    request.set_key(key);
    request.set_range_end(end);
    return CallAs<etcdserverpb::RangeResponse>(token, "KV/Range", request).status();
  }
};

inline constexpr const char* kDenied = "etcdserver: permission denied";
inline constexpr const char* kNobody = "etcdserver: user name is empty";
inline constexpr const char* kBadToken = "etcdserver: invalid auth token";

}  // namespace quorate::frontend::etcd
