#include "frontend/etcd/auth/auth_service.h"

#include <utility>

#include "coord/errors.h"
#include "frontend/etcd/auth/access_rules.h"
#include "frontend/etcd/common/errors.h"
#include "frontend/etcd/kv/convert.h"

namespace quorate::frontend::etcd {
namespace {

// A password may be changed while it is compared; more often than this in one call it is not.
constexpr int kAttemptsMax = 10;

// If a client is told that authentication is not enabled, it goes on without a login. Under --require-auth, it would
// then act as the owner of its certificate, who may be root.
Status LoginFailure(const Status& cause, const std::string& name, const AuthOptions& options) {
  if (!options.required || name == coord::kRootName) return cause;
  return {
      StatusCode::kPermissionDenied,
      "quorate: permission denied: users are not enabled in this space, so only root can use it, with its certificate"};
}

void Fill(const coord::Permission& permission, authpb::Permission* wire) {
  wire->set_permtype(static_cast<authpb::Permission::Type>(permission.type));
  wire->set_key(permission.key);
  wire->set_range_end(permission.end);
}

}  // namespace

template <class Answer>
void AuthService::Change(coord::CommandBody body, const Reply& reply) {
  ProposeThen(wiring_.backend, std::move(body), reply, [this, reply](const coord::CommandOutcome& outcome) {
    Answer answer;
    FillHeader(wiring_.backend, outcome.revision, answer.mutable_header());
    reply.Send(answer);
  });
}

template <class Answer, class Body, class Fill>
void AuthService::Read(coord::Query query, const Reply& reply, Fill fill) {
  WhenReadable(wiring_.backend, false, net::AnswerSize::kSmall, reply, [this, reply, query = std::move(query), fill] {
    ReadThen<Body>(wiring_.backend, coord::Query(query), reply,
                   [this, reply, fill](const Body& body, Revision revision) {
                     Answer answer;
                     FillHeader(wiring_.backend, revision, answer.mutable_header());
                     fill(body, &answer);
                     reply.Send(answer);
                   });
  });
}

template <class Use>
void AuthService::Hash(const std::string& password, const Reply& reply, Use use) {
  if (const Status good = CheckPassword(password); !good.ok()) return reply.Fail(good);
  passwords_.Hash(password, [reply, use = std::move(use)](Result<std::string> hash) {
    if (!reply.live()) return;
    if (!hash.ok()) return reply.Fail(hash.status());
    use(*std::move(hash));
  });
}

void AuthService::AuthEnable(std::string_view message, const Reply& reply) {
  etcdserverpb::AuthEnableRequest wire;
  if (ParseRequest(message, &wire, reply)) Change<etcdserverpb::AuthEnableResponse>(coord::AuthEnable{}, reply);
}

void AuthService::AuthDisable(std::string_view message, const Reply& reply) {
  if (wiring_.options.auth.required)
    return reply.Fail(Status::FailedPrecondition("quorate: users cannot be disabled on a member with --require-auth"));
  etcdserverpb::AuthDisableRequest wire;
  if (ParseRequest(message, &wire, reply)) Change<etcdserverpb::AuthDisableResponse>(coord::AuthDisable{}, reply);
}

void AuthService::AuthStatus(std::string_view message, const Reply& reply) {
  etcdserverpb::AuthStatusRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  Read<etcdserverpb::AuthStatusResponse, coord::AuthState>(coord::AuthQuery(), reply,
                                                           [](const coord::AuthState& state, auto* answer) {
                                                             answer->set_enabled(state.enabled);
                                                             answer->set_authrevision(state.revision);
                                                           });
}

// A client that was given a user name tries this first, and goes on without a token when auth is off.
void AuthService::Authenticate(std::string_view message, const Reply& reply) {
  etcdserverpb::AuthenticateRequest wire;
  if (ParseRequest(message, &wire, reply)) ShowPassword({wire.name(), wire.password(), reply});
}

void AuthService::ShowPassword(const Login& login) {
  const auto check = [this, login](const Result<coord::Answer>& read) {
    if (!login.reply.live()) return;
    if (read.status().reason() == Reason::kAuthNotEnabled) return OnUsersDisabled(login, read.status());
    if (!read.ok()) return login.Fail(read.status());

    const auto& known = std::get<coord::PasswordInfo>(read->body);
    if (known.user && known.user->no_password) return login.Fail(UserWithoutPassword());
    passwords_.Check(
        login.password, known.user ? known.user->password_hash : std::string(),
        [this, login, revision = known.auth_revision](const Result<bool>& right) {
          if (!login.reply.live()) return;
          if (!right.ok()) return login.Fail(right.status());
          if (!*right) return login.Fail(coord::errors::AuthFailed());
          GiveToken(login, revision);
        },
        login.reply.OpenToken());
  };
  WhenReadable(wiring_.backend, false, net::AnswerSize::kSmall, login.reply, [this, login, check] {
    if (login.reply.live()) wiring_.backend.Read(login.reply.context(), coord::PasswordQuery{login.name}, check);
  });
}

// Root of `default` must be able to log in to a protected space, in order to give the space its first users.
void AuthService::OnUsersDisabled(Login login, const Status& cause) {
  const AuthOptions& options = wiring_.options.auth;
  const Status refusal = LoginFailure(cause, login.name, options);
  const AccessRules rules(options, options.CurrentProtection(), wiring_.options.space_name, Rule::kAdmin);
  if (options.default_login == nullptr || !rules.AdmitsRootOfDefault()) {
    login.Fail(refusal);
    return;
  }
  login.refusal = refusal;
  options.default_login->ShowPassword(login);
}

void AuthService::GiveToken(const Login& login, std::uint64_t checked_at) {
  tokens_.Assign(login.reply.context(), login.name, checked_at, [this, login](const Result<std::string>& token) {
    if (!login.reply.live()) return;
    if (token.status().reason() == Reason::kAuthRevisionOld && login.attempt < kAttemptsMax) {
      Login again = login;
      ++again.attempt;
      return ShowPassword(again);
    }
    if (!token.ok()) return login.Fail(token.status());
    etcdserverpb::AuthenticateResponse answer;
    FillHeader(wiring_.backend, wiring_.backend.cluster().revision, answer.mutable_header());
    answer.set_token(*token);
    login.reply.Send(answer);
  });
}

void AuthService::UserAdd(std::string_view message, const Reply& reply) {
  etcdserverpb::AuthUserAddRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  const auto add = [this, reply, name = wire.name(), none = wire.options().no_password()](std::string hash) {
    Change<etcdserverpb::AuthUserAddResponse>(coord::AddUser{name, std::move(hash), none}, reply);
  };
  if (wire.options().no_password()) return add({});
  Hash(wire.password(), reply, add);
}

void AuthService::UserChangePassword(std::string_view message, const Reply& reply) {
  etcdserverpb::AuthUserChangePasswordRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  Hash(wire.password(), reply, [this, reply, name = wire.name()](std::string hash) {
    Change<etcdserverpb::AuthUserChangePasswordResponse>(coord::ChangePassword{name, std::move(hash)}, reply);
  });
}

void AuthService::UserGet(std::string_view message, const Reply& reply) {
  etcdserverpb::AuthUserGetRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  Read<etcdserverpb::AuthUserGetResponse, coord::UserRecord>(coord::UserQuery{wire.name()}, reply,
                                                             [](const coord::UserRecord& user, auto* answer) {
                                                               for (const std::string& role : user.roles)
                                                                 answer->add_roles(role);
                                                             });
}

void AuthService::UserList(std::string_view message, const Reply& reply) {
  etcdserverpb::AuthUserListRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  Read<etcdserverpb::AuthUserListResponse, coord::Names>(coord::NamesQuery{coord::NamesQuery::Type::kUsers}, reply,
                                                         [](const coord::Names& names, auto* answer) {
                                                           for (const std::string& name : names)
                                                             answer->add_users(name);
                                                         });
}

void AuthService::UserDelete(std::string_view message, const Reply& reply) {
  etcdserverpb::AuthUserDeleteRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  Change<etcdserverpb::AuthUserDeleteResponse>(coord::DeleteUser{wire.name()}, reply);
}

void AuthService::UserGrantRole(std::string_view message, const Reply& reply) {
  etcdserverpb::AuthUserGrantRoleRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  Change<etcdserverpb::AuthUserGrantRoleResponse>(coord::GrantRole{wire.user(), wire.role()}, reply);
}

void AuthService::UserRevokeRole(std::string_view message, const Reply& reply) {
  etcdserverpb::AuthUserRevokeRoleRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  Change<etcdserverpb::AuthUserRevokeRoleResponse>(coord::RevokeRole{wire.name(), wire.role()}, reply);
}

void AuthService::RoleAdd(std::string_view message, const Reply& reply) {
  etcdserverpb::AuthRoleAddRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  Change<etcdserverpb::AuthRoleAddResponse>(coord::AddRole{wire.name()}, reply);
}

void AuthService::RoleGet(std::string_view message, const Reply& reply) {
  etcdserverpb::AuthRoleGetRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  Read<etcdserverpb::AuthRoleGetResponse, coord::RoleRecord>(coord::RoleQuery{wire.role()}, reply,
                                                             [](const coord::RoleRecord& permissions, auto* answer) {
                                                               for (const coord::Permission& permission : permissions)
                                                                 Fill(permission, answer->add_perm());
                                                             });
}

void AuthService::RoleList(std::string_view message, const Reply& reply) {
  etcdserverpb::AuthRoleListRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  Read<etcdserverpb::AuthRoleListResponse, coord::Names>(coord::NamesQuery{coord::NamesQuery::Type::kRoles}, reply,
                                                         [](const coord::Names& names, auto* answer) {
                                                           for (const std::string& name : names)
                                                             answer->add_roles(name);
                                                         });
}

void AuthService::RoleDelete(std::string_view message, const Reply& reply) {
  etcdserverpb::AuthRoleDeleteRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  Change<etcdserverpb::AuthRoleDeleteResponse>(coord::DeleteRole{wire.role()}, reply);
}

void AuthService::RoleGrantPermission(std::string_view message, const Reply& reply) {
  etcdserverpb::AuthRoleGrantPermissionRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  if (!wire.has_perm()) return reply.Fail(PermissionNotGiven());
  if (!authpb::Permission::Type_IsValid(wire.perm().permtype()))
    return reply.Fail(coord::errors::InvalidAuthManagement());
  coord::GrantPermission grant{
      wire.name(),
      {static_cast<coord::Permission::Type>(wire.perm().permtype()), wire.perm().key(), wire.perm().range_end()}};
  Change<etcdserverpb::AuthRoleGrantPermissionResponse>(std::move(grant), reply);
}

void AuthService::RoleRevokePermission(std::string_view message, const Reply& reply) {
  etcdserverpb::AuthRoleRevokePermissionRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  Change<etcdserverpb::AuthRoleRevokePermissionResponse>(
      coord::RevokePermission{wire.role(), wire.key(), wire.range_end()}, reply);
}

}  // namespace quorate::frontend::etcd
