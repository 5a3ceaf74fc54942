// etcdserverpb.Auth: users, roles, and tokens for those who show a password.
//
// Used by EtcdFrontend. Thread rule: the reactor's thread. Who may call what, AuthGate has judged; of UserGet and
// RoleGet it leaves the rest to these.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "frontend/etcd/calls/unary_call.h"
#include "frontend/etcd/common/passwords.h"
#include "frontend/etcd/common/token_provider.h"
#include "frontend/etcd/common/wiring.h"

namespace quorate::frontend::etcd {

class AuthService {
 public:
  AuthService(const Wiring& wiring, TokenProvider& tokens)
      : wiring_(wiring),
        tokens_(tokens),
        passwords_(wiring.executor, wiring.random, wiring.options.auth.bcrypt_cost, wiring.options.auth.hash_apart,
                   wiring.options.auth.hash_with) {}

  void AuthEnable(std::string_view message, const Reply& reply);
  void AuthDisable(std::string_view message, const Reply& reply);
  void AuthStatus(std::string_view message, const Reply& reply);
  void Authenticate(std::string_view message, const Reply& reply);
  void UserAdd(std::string_view message, const Reply& reply);
  void UserGet(std::string_view message, const Reply& reply);
  void UserList(std::string_view message, const Reply& reply);
  void UserDelete(std::string_view message, const Reply& reply);
  void UserChangePassword(std::string_view message, const Reply& reply);
  void UserGrantRole(std::string_view message, const Reply& reply);
  void UserRevokeRole(std::string_view message, const Reply& reply);
  void RoleAdd(std::string_view message, const Reply& reply);
  void RoleGet(std::string_view message, const Reply& reply);
  void RoleList(std::string_view message, const Reply& reply);
  void RoleDelete(std::string_view message, const Reply& reply);
  void RoleGrantPermission(std::string_view message, const Reply& reply);
  void RoleRevokePermission(std::string_view message, const Reply& reply);

 private:
  struct Login {
    void Fail(const Status& cause) const { reply.Fail(refusal.value_or(cause)); }

    std::string name;
    std::string password;
    Reply reply;
    int attempt = 1;
    std::optional<Status> refusal = {};  // Set if a space has passed the login on to `default`. It hides any failure.
  };

  template <class Answer>
  void Change(coord::CommandBody body, const Reply& reply);
  // Answers with what the query gives, which `fill` writes into the message.
  template <class Answer, class Body, class Fill>
  void Read(coord::Query query, const Reply& reply, Fill fill);
  void ShowPassword(const Login& login);
  void OnUsersDisabled(Login login, const Status& cause);
  void GiveToken(const Login& login, std::uint64_t checked_at);
  // Calls `use` with the hash; fails the call for a password that cannot be one.
  template <class Use>
  void Hash(const std::string& password, const Reply& reply, Use use);

  const Wiring& wiring_;
  TokenProvider& tokens_;
  Passwords passwords_;
};

}  // namespace quorate::frontend::etcd
