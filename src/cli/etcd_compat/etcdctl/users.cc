// Implements `etcdctl auth`, `user`, `role` and `alarm`.
#include <cstdio>
#include <string>
#include <vector>

#include "base/prefix.h"
#include "cli/admin/alarm.h"
#include "cli/admin/auth/auth_call.h"
#include "cli/admin/auth/role_print.h"
#include "cli/etcd_compat/etcdctl/commands.h"
#include "cli/etcd_compat/etcdctl/show.h"
#include "toolkit/password.h"

namespace quorate::cli::etcdctl {
namespace {

const std::string kNoEnd(1, '\0');  // Also the smallest key.

template <class Response>
Result<Response> InvokeAuth(client::EtcdClient& client, const char* method,
                            const google::protobuf::MessageLite& request, bool read_only = false) {
  Response response;
  const Status status = client.Auth(method, request, &response, read_only);
  if (!status.ok()) return status;
  return response;
}

// Sends a request that changes the auth state, and prints `success_message` in the simple format.
template <class Response>
int RunAuthChange(Invocation& call, const char* method, const google::protobuf::MessageLite& request,
                  const std::string& success_message) {
  return WithClient(call, [&](client::EtcdClient& client) {
    return PrintResponse(call, InvokeAuth<Response>(client, method, request),
                         [&](const auto&) { PrintLine(success_message); });
  });
}

// Sends a read-only request whose response etcdctl cannot print with `-w fields`.
template <class Response, class SimplePrinter>
int RunAuthQuery(Invocation& call, const char* method, const google::protobuf::MessageLite& request,
                 SimplePrinter print_simple) {
  return WithClient(call, [&](client::EtcdClient& client) {
    const Result<Response> response = InvokeAuth<Response>(client, method, request, true);
    if (response.ok() && call.connection.write_out == "fields") return FailUnsupportedFormat("fields");
    return PrintResponse(call, response, print_simple);
  });
}

bool HasArgumentCount(const Invocation& call, std::size_t count) {
  return call.arguments.size() == count;
}

int FailUnexpectedArguments(const char* command) {
  return ReportError(kExitBadArguments, std::string(command) + " command does not accept any arguments");
}

struct PermissionRange {
  std::string key;
  std::string end;
};

// Parses the key at `key_index` and the optional end key after it. An empty key means the smallest key, so with
// --prefix or --from-key it covers all keys.
Result<PermissionRange> ParsePermissionRange(const Invocation& call, std::size_t key_index) {
  const bool prefix = call.flags.GetBool("prefix");
  const bool from_key = call.flags.GetBool("from-key");
  if (prefix && from_key) return Status::InvalidArgument("--from-key and --prefix flags are mutually exclusive");
  const std::string& key = call.arguments[key_index];
  if (key.empty()) return PermissionRange{kNoEnd, prefix || from_key ? kNoEnd : ""};
  const bool with_end = call.arguments.size() > key_index + 1;
  if (with_end && (prefix || from_key)) {
    return Status::InvalidArgument(std::string("unexpected endkey argument with --") +
                                   (prefix ? "prefix" : "from-key") + " flag");
  }
  if (prefix) return PermissionRange{key, PrefixEnd(key)};
  if (from_key) return PermissionRange{key, kNoEnd};
  return PermissionRange{key, with_end ? call.arguments[key_index + 1] : ""};
}

int PrintAlarms(const Invocation& call, const Result<etcdserverpb::AlarmResponse>& response) {
  return PrintResponse(call, response, [](const auto& alarms) {
    for (const auto& alarm : alarms.alarms()) {
      PrintLine("memberID:" + std::to_string(alarm.memberid()) +
                " alarm:" + etcdserverpb::AlarmType_Name(alarm.alarm()) + " ");
    }
  });
}

}  // namespace

int ListAlarms(Invocation& call) {
  if (!HasArgumentCount(call, 0)) return ReportError(kExitBadArguments, "alarm list command accepts no arguments");
  return WithClient(
      call, [&](client::EtcdClient& client) { return PrintAlarms(call, client.Alarm(etcdserverpb::AlarmRequest())); });
}

int DisarmAlarms(Invocation& call) {
  if (!HasArgumentCount(call, 0)) return ReportError(kExitBadArguments, "alarm disarm command accepts no arguments");
  return WithClient(call, [&](client::EtcdClient& client) { return PrintAlarms(call, DisarmAll(client)); });
}

int RunAuthEnable(Invocation& call) {
  if (!HasArgumentCount(call, 0)) return FailUnexpectedArguments("auth enable");
  return WithClient(call, [](client::EtcdClient& client) {
    const Status enabled = EnableAuth(client);
    if (!enabled.ok()) return ReportRpcError(enabled);
    PrintLine("Authentication Enabled");
    return 0;
  });
}

int RunAuthDisable(Invocation& call) {
  if (!HasArgumentCount(call, 0)) return FailUnexpectedArguments("auth disable");
  return WithClient(call, [](client::EtcdClient& client) {
    const Status disabled =
        InvokeAuth<etcdserverpb::AuthDisableResponse>(client, "AuthDisable", etcdserverpb::AuthDisableRequest())
            .status();
    if (!disabled.ok()) return ReportRpcError(disabled);
    PrintLine("Authentication Disabled");
    return 0;
  });
}

int ShowAuthStatus(Invocation& call) {
  if (!HasArgumentCount(call, 0)) return FailUnexpectedArguments("auth status");
  return RunAuthQuery<etcdserverpb::AuthStatusResponse>(
      call, "AuthStatus", etcdserverpb::AuthStatusRequest(), [](const auto& status) {
        PrintLine(std::string("Authentication Status: ") + (status.enabled() ? "true" : "false"));
        PrintLine("AuthRevision: " + std::to_string(status.authrevision()));
      });
}

int AddUser(Invocation& call) {
  if (!HasArgumentCount(call, 1))
    return ReportError(kExitBadArguments, "user add command requires user name as its argument");
  std::string name = call.arguments[0];
  etcdserverpb::AuthUserAddRequest request;
  const std::size_t colon = name.find(':');
  if (call.flags.GetBool("no-password")) {
    request.mutable_options()->set_no_password(true);
  } else if (call.flags.IsSet("new-user-password")) {
    request.set_password(call.flags.GetString("new-user-password"));
  } else if (colon != std::string::npos) {
    request.set_password(name.substr(colon + 1));
    name.resize(colon);
    if (name.empty()) return ReportError(kExitBadArguments, "empty user name is not allowed");
  } else {
    const Result<std::string> password = call.flags.GetBool("interactive") ? AskNewPassword(name) : ReadPassword();
    if (!password.ok()) return ReportError(kExitBadArguments, password.status().message());
    request.set_password(*password);
  }
  request.set_name(name);
  return RunAuthChange<etcdserverpb::AuthUserAddResponse>(call, "UserAdd", request, "User " + name + " created");
}

int DeleteUser(Invocation& call) {
  if (!HasArgumentCount(call, 1))
    return ReportError(kExitBadArguments, "user delete command requires user name as its argument");
  const std::string& name = call.arguments[0];
  etcdserverpb::AuthUserDeleteRequest request;
  request.set_name(name);
  return RunAuthChange<etcdserverpb::AuthUserDeleteResponse>(call, "UserDelete", request, "User " + name + " deleted");
}

int GetUser(Invocation& call) {
  if (!HasArgumentCount(call, 1))
    return ReportError(kExitBadArguments, "user get command requires user name as its argument");
  const std::string& name = call.arguments[0];
  etcdserverpb::AuthUserGetRequest request;
  request.set_name(name);
  if (!call.flags.GetBool("detail")) {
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
      etcdserverpb::AuthRoleGetRequest role_request;
      role_request.set_role(role);
      const int exit =
          PrintResponse(call, InvokeAuth<etcdserverpb::AuthRoleGetResponse>(client, "RoleGet", role_request, true),
                        [&](const auto& response) { PrintRole(role, response, false); });
      if (exit != 0) return exit;
    }
    return 0;
  });
}

int ListUsers(Invocation& call) {
  if (!HasArgumentCount(call, 0)) return ReportError(kExitBadArguments, "user list command requires no arguments");
  return RunAuthQuery<etcdserverpb::AuthUserListResponse>(call, "UserList", etcdserverpb::AuthUserListRequest(),
                                                          [](const auto& list) {
                                                            for (const std::string& name : list.users())
                                                              PrintLine(name);
                                                          });
}

int SetPassword(Invocation& call) {
  if (!HasArgumentCount(call, 1))
    return ReportError(kExitBadArguments, "user passwd command requires user name as its argument");
  const std::string& name = call.arguments[0];
  const Result<std::string> password = call.flags.GetBool("interactive") ? AskNewPassword(name) : ReadPassword();
  if (!password.ok()) return ReportError(kExitBadArguments, password.status().message());
  etcdserverpb::AuthUserChangePasswordRequest request;
  request.set_name(name);
  request.set_password(*password);
  return RunAuthChange<etcdserverpb::AuthUserChangePasswordResponse>(call, "UserChangePassword", request,
                                                                     "Password updated");
}

int GrantRole(Invocation& call) {
  if (!HasArgumentCount(call, 2)) {
    return ReportError(kExitBadArguments, "user grant command requires user name and role name as its argument");
  }
  etcdserverpb::AuthUserGrantRoleRequest request;
  request.set_user(call.arguments[0]);
  request.set_role(call.arguments[1]);
  return RunAuthChange<etcdserverpb::AuthUserGrantRoleResponse>(
      call, "UserGrantRole", request, "Role " + request.role() + " is granted to user " + request.user());
}

int RevokeRole(Invocation& call) {
  if (!HasArgumentCount(call, 2)) {
    return ReportError(kExitBadArguments, "user revoke-role requires user name and role name as its argument");
  }
  etcdserverpb::AuthUserRevokeRoleRequest request;
  request.set_name(call.arguments[0]);
  request.set_role(call.arguments[1]);
  return RunAuthChange<etcdserverpb::AuthUserRevokeRoleResponse>(
      call, "UserRevokeRole", request, "Role " + request.role() + " is revoked from user " + request.name());
}

int AddRole(Invocation& call) {
  if (!HasArgumentCount(call, 1))
    return ReportError(kExitBadArguments, "role add command requires role name as its argument");
  etcdserverpb::AuthRoleAddRequest request;
  request.set_name(call.arguments[0]);
  return RunAuthChange<etcdserverpb::AuthRoleAddResponse>(call, "RoleAdd", request,
                                                          "Role " + request.name() + " created");
}

int DeleteRole(Invocation& call) {
  if (!HasArgumentCount(call, 1))
    return ReportError(kExitBadArguments, "role delete command requires role name as its argument");
  etcdserverpb::AuthRoleDeleteRequest request;
  request.set_role(call.arguments[0]);
  return RunAuthChange<etcdserverpb::AuthRoleDeleteResponse>(call, "RoleDelete", request,
                                                             "Role " + request.role() + " deleted");
}

int GetRole(Invocation& call) {
  if (!HasArgumentCount(call, 1))
    return ReportError(kExitBadArguments, "role get command requires role name as its argument");
  etcdserverpb::AuthRoleGetRequest request;
  request.set_role(call.arguments[0]);
  return WithClient(call, [&](client::EtcdClient& client) {
    return PrintResponse(call, InvokeAuth<etcdserverpb::AuthRoleGetResponse>(client, "RoleGet", request, true),
                         [&](const auto& role) { PrintRole(request.role(), role, false); });
  });
}

int ListRoles(Invocation& call) {
  if (!HasArgumentCount(call, 0)) return ReportError(kExitBadArguments, "role list command requires no arguments");
  return WithClient(call, [&](client::EtcdClient& client) {
    return PrintResponse(
        call,
        InvokeAuth<etcdserverpb::AuthRoleListResponse>(client, "RoleList", etcdserverpb::AuthRoleListRequest(), true),
        [](const auto& list) {
          for (const std::string& name : list.roles()) PrintLine(name);
        });
  });
}

int GrantPermission(Invocation& call) {
  if (call.arguments.size() < 3) {
    return ReportError(kExitBadArguments,
                       "role grant command requires role name, permission type, and key [endkey] as its argument");
  }
  std::string type;
  for (const char c : call.arguments[1]) type += c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
  authpb::Permission::Type parsed{};
  if (!authpb::Permission::Type_Parse(type, &parsed)) {
    return ReportError(kExitBadArguments, "invalid permission type: " + call.arguments[1]);
  }
  const Result<PermissionRange> keys = ParsePermissionRange(call, 2);
  if (!keys.ok()) return ReportError(kExitBadArguments, keys.status().message());
  etcdserverpb::AuthRoleGrantPermissionRequest request;
  request.set_name(call.arguments[0]);
  request.mutable_perm()->set_permtype(parsed);
  request.mutable_perm()->set_key(keys->key);
  request.mutable_perm()->set_range_end(keys->end);
  return RunAuthChange<etcdserverpb::AuthRoleGrantPermissionResponse>(call, "RoleGrantPermission", request,
                                                                      "Role " + request.name() + " updated");
}

int RevokePermission(Invocation& call) {
  if (call.arguments.size() < 2) {
    return ReportError(kExitBadArguments,
                       "role revoke-permission command requires role name and key [endkey] as its argument");
  }
  const Result<PermissionRange> keys = ParsePermissionRange(call, 1);
  if (!keys.ok()) return ReportError(kExitBadArguments, keys.status().message());
  etcdserverpb::AuthRoleRevokePermissionRequest request;
  request.set_role(call.arguments[0]);
  request.set_key(keys->key);
  request.set_range_end(keys->end);
  const std::string& key = call.arguments[1];
  const std::string range_text = keys->end.empty()     ? "key " + key
                                 : keys->end == kNoEnd ? "range [" + key + ", <open ended>"
                                                       : "range [" + key + ", " + keys->end + ")";
  return RunAuthChange<etcdserverpb::AuthRoleRevokePermissionResponse>(
      call, "RoleRevokePermission", request, "Permission of " + range_text + " is revoked from role " + request.role());
}

}  // namespace quorate::cli::etcdctl
