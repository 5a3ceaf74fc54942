// `etcdctl auth`, `user`, `role` and `alarm`.
#include <cstdio>
#include <string>
#include <vector>

#include "base/prefix.h"
#include "cli/admin/alarm.h"
#include "cli/admin/auth/auth_call.h"
#include "cli/admin/auth/role_print.h"
#include "cli/common/password.h"
#include "cli/etcd_compat/etcdctl/commands.h"
#include "cli/etcd_compat/etcdctl/show.h"

namespace quorate::cli::etcdctl {
namespace {

const std::string kNoEnd(1, '\0');  // also the least key

template <class Response>
Result<Response> InvokeAuth(client::EtcdClient& client, const char* method, const google::protobuf::MessageLite& request,
                   bool reads = false) {
  Response response;
  const Status status = client.Auth(method, request, &response, reads);
  if (!status.ok()) return status;
  return response;
}

// Asks and says `done`.
template <class Response>
int Change(Call& call, const char* method, const google::protobuf::MessageLite& request, const std::string& done) {
  return WithClient(call, [&](client::EtcdClient& client) {
    return PrintResponse(call, InvokeAuth<Response>(client, method, request), [&](const auto&) { PrintLine(done); });
  });
}

// Asks for what etcdctl does not print with `-w fields`.
template <class Response, class Simple>
int RunAuthQuery(Call& call, const char* method, const google::protobuf::MessageLite& request, Simple simple) {
  return WithClient(call, [&](client::EtcdClient& client) {
    const Result<Response> response = InvokeAuth<Response>(client, method, request, true);
    if (response.ok() && call.connection.write_out == "fields") return RefuseForm("fields");
    return PrintResponse(call, response, simple);
  });
}

bool HasCount(const Call& call, std::size_t count) {
  return call.arguments.size() == count;
}

int WantsNone(const char* command) {
  return Refuse(kExitBadArguments, std::string(command) + " command does not accept any arguments");
}

struct Keys {
  std::string key;
  std::string end;
};

// Of the arguments from `at` on. The empty key stands for the least one: with --prefix or --from-key for all.
Result<Keys> PermittedKeys(const Call& call, std::size_t at) {
  const bool prefix = call.flags.Is("prefix");
  const bool from_key = call.flags.Is("from-key");
  if (prefix && from_key) return Status::InvalidArgument("--from-key and --prefix flags are mutually exclusive");
  const std::string& key = call.arguments[at];
  if (key.empty()) return Keys{kNoEnd, prefix || from_key ? kNoEnd : ""};
  const bool with_end = call.arguments.size() > at + 1;
  if (with_end && (prefix || from_key)) {
    return Status::InvalidArgument(std::string("unexpected endkey argument with --") +
                                   (prefix ? "prefix" : "from-key") + " flag");
  }
  if (prefix) return Keys{key, PrefixEnd(key)};
  if (from_key) return Keys{key, kNoEnd};
  return Keys{key, with_end ? call.arguments[at + 1] : ""};
}

int PrintAlarms(const Call& call, const Result<etcdserverpb::AlarmResponse>& response) {
  return PrintResponse(call, response, [](const auto& alarms) {
    for (const auto& alarm : alarms.alarms()) {
      PrintLine("memberID:" + std::to_string(alarm.memberid()) +
                " alarm:" + etcdserverpb::AlarmType_Name(alarm.alarm()) + " ");
    }
  });
}

}  // namespace

int ListAlarms(Call& call) {
  if (!HasCount(call, 0)) return Refuse(kExitBadArguments, "alarm list command accepts no arguments");
  return WithClient(
      call, [&](client::EtcdClient& client) { return PrintAlarms(call, client.Alarm(etcdserverpb::AlarmRequest())); });
}

int DisarmAlarms(Call& call) {
  if (!HasCount(call, 0)) return Refuse(kExitBadArguments, "alarm disarm command accepts no arguments");
  return WithClient(call, [&](client::EtcdClient& client) { return PrintAlarms(call, DisarmAll(client)); });
}

int EnableUsers(Call& call) {
  if (!HasCount(call, 0)) return WantsNone("auth enable");
  return WithClient(call, [](client::EtcdClient& client) {
    const Status enabled = EnableAuth(client);
    if (!enabled.ok()) return ReportRpcError(enabled);
    PrintLine("Authentication Enabled");
    return 0;
  });
}

int DisableUsers(Call& call) {
  if (!HasCount(call, 0)) return WantsNone("auth disable");
  return WithClient(call, [](client::EtcdClient& client) {
    const Status disabled =
        InvokeAuth<etcdserverpb::AuthDisableResponse>(client, "AuthDisable", etcdserverpb::AuthDisableRequest()).status();
    if (!disabled.ok()) return ReportRpcError(disabled);
    PrintLine("Authentication Disabled");
    return 0;
  });
}

int ShowAuthStatus(Call& call) {
  if (!HasCount(call, 0)) return WantsNone("auth status");
  return RunAuthQuery<etcdserverpb::AuthStatusResponse>(
      call, "AuthStatus", etcdserverpb::AuthStatusRequest(), [](const auto& status) {
        PrintLine(std::string("Authentication Status: ") + (status.enabled() ? "true" : "false"));
        PrintLine("AuthRevision: " + std::to_string(status.authrevision()));
      });
}

int AddUser(Call& call) {
  if (!HasCount(call, 1)) return Refuse(kExitBadArguments, "user add command requires user name as its argument");
  std::string name = call.arguments[0];
  etcdserverpb::AuthUserAddRequest request;
  const std::size_t colon = name.find(':');
  if (call.flags.Is("no-password")) {
    request.mutable_options()->set_no_password(true);
  } else if (call.flags.Given("new-user-password")) {
    request.set_password(call.flags.Text("new-user-password"));
  } else if (colon != std::string::npos) {
    request.set_password(name.substr(colon + 1));
    name.resize(colon);
    if (name.empty()) return Refuse(kExitBadArguments, "empty user name is not allowed");
  } else {
    const Result<std::string> typed = call.flags.Is("interactive") ? AskNewPassword(name) : ReadPassword();
    if (!typed.ok()) return Refuse(kExitBadArguments, typed.status().message());
    request.set_password(*typed);
  }
  request.set_name(name);
  return Change<etcdserverpb::AuthUserAddResponse>(call, "UserAdd", request, "User " + name + " created");
}

int DeleteUser(Call& call) {
  if (!HasCount(call, 1)) return Refuse(kExitBadArguments, "user delete command requires user name as its argument");
  const std::string& name = call.arguments[0];
  etcdserverpb::AuthUserDeleteRequest request;
  request.set_name(name);
  return Change<etcdserverpb::AuthUserDeleteResponse>(call, "UserDelete", request, "User " + name + " deleted");
}

int GetUser(Call& call) {
  if (!HasCount(call, 1)) return Refuse(kExitBadArguments, "user get command requires user name as its argument");
  const std::string& name = call.arguments[0];
  etcdserverpb::AuthUserGetRequest request;
  request.set_name(name);
  if (!call.flags.Is("detail")) {
    return RunAuthQuery<etcdserverpb::AuthUserGetResponse>(call, "UserGet", request, [&](const auto& user) {
      std::string roles;
      for (const std::string& role : user.roles()) roles += " " + role;
      PrintLine("User: " + name + "\nRoles:" + roles);
    });
  }
  return WithClient(call, [&](client::EtcdClient& client) {
    const auto user = InvokeAuth<etcdserverpb::AuthUserGetResponse>(client, "UserGet", request, true);
    if (!user.ok()) return ReportRpcError(user.status());
    PrintLine("User: " + name);
    for (const std::string& role : user->roles()) {
      PrintLine("");
      etcdserverpb::AuthRoleGetRequest of;
      of.set_role(role);
      const int exit = PrintResponse(call, InvokeAuth<etcdserverpb::AuthRoleGetResponse>(client, "RoleGet", of, true),
                            [&](const auto& response) { PrintRole(role, response, false); });
      if (exit != 0) return exit;
    }
    return 0;
  });
}

int ListUsers(Call& call) {
  if (!HasCount(call, 0)) return Refuse(kExitBadArguments, "user list command requires no arguments");
  return RunAuthQuery<etcdserverpb::AuthUserListResponse>(call, "UserList", etcdserverpb::AuthUserListRequest(),
                                                  [](const auto& list) {
                                                    for (const std::string& name : list.users()) PrintLine(name);
                                                  });
}

int SetPassword(Call& call) {
  if (!HasCount(call, 1)) return Refuse(kExitBadArguments, "user passwd command requires user name as its argument");
  const std::string& name = call.arguments[0];
  const Result<std::string> typed = call.flags.Is("interactive") ? AskNewPassword(name) : ReadPassword();
  if (!typed.ok()) return Refuse(kExitBadArguments, typed.status().message());
  etcdserverpb::AuthUserChangePasswordRequest request;
  request.set_name(name);
  request.set_password(*typed);
  return Change<etcdserverpb::AuthUserChangePasswordResponse>(call, "UserChangePassword", request, "Password updated");
}

int GrantRole(Call& call) {
  if (!HasCount(call, 2)) {
    return Refuse(kExitBadArguments, "user grant command requires user name and role name as its argument");
  }
  etcdserverpb::AuthUserGrantRoleRequest request;
  request.set_user(call.arguments[0]);
  request.set_role(call.arguments[1]);
  return Change<etcdserverpb::AuthUserGrantRoleResponse>(
      call, "UserGrantRole", request, "Role " + request.role() + " is granted to user " + request.user());
}

int RevokeRole(Call& call) {
  if (!HasCount(call, 2)) {
    return Refuse(kExitBadArguments, "user revoke-role requires user name and role name as its argument");
  }
  etcdserverpb::AuthUserRevokeRoleRequest request;
  request.set_name(call.arguments[0]);
  request.set_role(call.arguments[1]);
  return Change<etcdserverpb::AuthUserRevokeRoleResponse>(
      call, "UserRevokeRole", request, "Role " + request.role() + " is revoked from user " + request.name());
}

int AddRole(Call& call) {
  if (!HasCount(call, 1)) return Refuse(kExitBadArguments, "role add command requires role name as its argument");
  etcdserverpb::AuthRoleAddRequest request;
  request.set_name(call.arguments[0]);
  return Change<etcdserverpb::AuthRoleAddResponse>(call, "RoleAdd", request, "Role " + request.name() + " created");
}

int DeleteRole(Call& call) {
  if (!HasCount(call, 1)) return Refuse(kExitBadArguments, "role delete command requires role name as its argument");
  etcdserverpb::AuthRoleDeleteRequest request;
  request.set_role(call.arguments[0]);
  return Change<etcdserverpb::AuthRoleDeleteResponse>(call, "RoleDelete", request,
                                                      "Role " + request.role() + " deleted");
}

int GetRole(Call& call) {
  if (!HasCount(call, 1)) return Refuse(kExitBadArguments, "role get command requires role name as its argument");
  etcdserverpb::AuthRoleGetRequest request;
  request.set_role(call.arguments[0]);
  return WithClient(call, [&](client::EtcdClient& client) {
    return PrintResponse(call, InvokeAuth<etcdserverpb::AuthRoleGetResponse>(client, "RoleGet", request, true),
                [&](const auto& role) { PrintRole(request.role(), role, false); });
  });
}

int ListRoles(Call& call) {
  if (!HasCount(call, 0)) return Refuse(kExitBadArguments, "role list command requires no arguments");
  return WithClient(call, [&](client::EtcdClient& client) {
    return PrintResponse(call,
                InvokeAuth<etcdserverpb::AuthRoleListResponse>(client, "RoleList", etcdserverpb::AuthRoleListRequest(), true),
                [](const auto& list) {
                  for (const std::string& name : list.roles()) PrintLine(name);
                });
  });
}

int GrantPermission(Call& call) {
  if (call.arguments.size() < 3) {
    return Refuse(kExitBadArguments,
                  "role grant command requires role name, permission type, and key [endkey] as its argument");
  }
  std::string type;
  for (const char c : call.arguments[1]) type += c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
  authpb::Permission::Type parsed{};
  if (!authpb::Permission::Type_Parse(type, &parsed)) {
    return Refuse(kExitBadArguments, "invalid permission type: " + call.arguments[1]);
  }
  const Result<Keys> keys = PermittedKeys(call, 2);
  if (!keys.ok()) return Refuse(kExitBadArguments, keys.status().message());
  etcdserverpb::AuthRoleGrantPermissionRequest request;
  request.set_name(call.arguments[0]);
  request.mutable_perm()->set_permtype(parsed);
  request.mutable_perm()->set_key(keys->key);
  request.mutable_perm()->set_range_end(keys->end);
  return Change<etcdserverpb::AuthRoleGrantPermissionResponse>(call, "RoleGrantPermission", request,
                                                               "Role " + request.name() + " updated");
}

int RevokePermission(Call& call) {
  if (call.arguments.size() < 2) {
    return Refuse(kExitBadArguments,
                  "role revoke-permission command requires role name and key [endkey] as its argument");
  }
  const Result<Keys> keys = PermittedKeys(call, 1);
  if (!keys.ok()) return Refuse(kExitBadArguments, keys.status().message());
  etcdserverpb::AuthRoleRevokePermissionRequest request;
  request.set_role(call.arguments[0]);
  request.set_key(keys->key);
  request.set_range_end(keys->end);
  const std::string& key = call.arguments[1];
  const std::string of = keys->end.empty()     ? "key " + key
                         : keys->end == kNoEnd ? "range [" + key + ", <open ended>"
                                               : "range [" + key + ", " + keys->end + ")";
  return Change<etcdserverpb::AuthRoleRevokePermissionResponse>(
      call, "RoleRevokePermission", request, "Permission of " + of + " is revoked from role " + request.role());
}

}  // namespace quorate::cli::etcdctl
