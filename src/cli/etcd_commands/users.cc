// Implements `auth`, `user` and `role`.
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "base/prefix.h"
#include "cli/admin/auth/auth_call.h"
#include "cli/etcd_commands/key_requests.h"
#include "cli/etcd_commands/report.h"
#include "toolkit/password.h"

namespace quorate::cli::etcdctl {
namespace {

template <class Response>
Result<Response> InvokeAuth(client::EtcdClient& client, const char* method,
                            const google::protobuf::MessageLite& request, bool read_only = false) {
  Response response;
  RETURN_IF_ERROR(client.Auth(method, request, &response, read_only));
  return response;
}

JsonObject UserJson(const std::string& name) {
  return JsonObject().Add("user", name);
}

JsonObject RoleJson(const std::string& name) {
  return JsonObject().AddBytes("role", name);
}

// Names may have control characters, which only etcdctl passes on to the terminal.
std::string WithSafeNames(const Invocation& call, const std::string& text) {
  return call.as_etcdctl ? text : Printable(text);
}

// Sends a request that changes users or roles, and confirms it with `json` or `text`.
template <class Response>
int RunAuthChange(Invocation& call, const char* method, const google::protobuf::MessageLite& request,
                  const JsonObject& json, const std::string& text) {
  return WithClient(call, [&](client::EtcdClient& client) {
    return PrintResponse(call, InvokeAuth<Response>(client, method, request),
                         [&](const auto&) { PrintResult(call, json, WithSafeNames(call, text)); });
  });
}

// Sends a read-only request whose response etcdctl cannot print with `-w fields`.
template <class Response, class Printer>
int RunAuthQuery(Invocation& call, const char* method, const google::protobuf::MessageLite& request, Printer print) {
  return WithClient(call, [&](client::EtcdClient& client) {
    const Result<Response> response = InvokeAuth<Response>(client, method, request, true);
    if (response.ok() && call.as_etcdctl && call.connection.write_out == "fields") return FailUnsupportedFormat(call);
    return PrintResponse(call, response, print);
  });
}

int ReportAuthSwitch(const Invocation& call, const Status& status, bool enabled) {
  if (!status.ok()) return FailRequest(call, status);
  PrintResult(call, JsonObject().Add("enabled", enabled),
              enabled ? "Authentication Enabled" : "Authentication Disabled");
  return 0;
}

int RunAuthEnable(Invocation& call) {
  return WithClient(call, [&](client::EtcdClient& client) { return ReportAuthSwitch(call, EnableAuth(client), true); });
}

int RunAuthDisable(Invocation& call) {
  return WithClient(call, [&](client::EtcdClient& client) {
    const auto disabled =
        InvokeAuth<etcdserverpb::AuthDisableResponse>(client, "AuthDisable", etcdserverpb::AuthDisableRequest());
    return ReportAuthSwitch(call, disabled.status(), false);
  });
}

int ShowAuthStatus(Invocation& call) {
  const auto print = [&](const etcdserverpb::AuthStatusResponse& status) {
    const std::uint64_t revision = status.authrevision();
    PrintResult(call, JsonObject().Add("enabled", status.enabled()).Add("auth_revision", revision),
                std::string("Authentication Status: ") + (status.enabled() ? "true" : "false") +
                    "\nAuthRevision: " + std::to_string(revision));
  };
  return RunAuthQuery<etcdserverpb::AuthStatusResponse>(call, "AuthStatus", etcdserverpb::AuthStatusRequest(), print);
}

std::string RangeText(const std::string& key, const std::string& end) {
  return "[" + key + ", " + (end == kOpenEnd ? "<open ended>" : end + ")");
}

void PrintPermissions(const Invocation& call, const std::string& role,
                      const etcdserverpb::AuthRoleGetResponse& response) {
  std::vector<JsonObject> permissions;
  std::string reads;
  std::string writes;
  for (const authpb::Permission& permission : response.perm()) {
    const std::string& key = permission.key();
    const std::string& end = permission.range_end();
    const std::string type(authpb::Permission::Type_Name(permission.permtype()));
    permissions.push_back(JsonObject().Add("type", type).AddBytes("key", key).AddBytes("range_end", end));

    std::string range = end.empty() ? key : RangeText(key, end);
    if (!end.empty() && !key.empty() && PrefixEnd(key) == end) range += " (prefix " + key + ")";
    const bool covers_all_keys = key == kOpenEnd && end == kOpenEnd;  // etcdctl shows that with a raw zero byte.
    const std::string line = "\n\t" + (covers_all_keys ? range : Printable(range));
    if (permission.permtype() != authpb::Permission::WRITE) reads += line;
    if (permission.permtype() != authpb::Permission::READ) writes += line;
  }
  PrintResult(call, RoleJson(role).Add("permissions", permissions),
              "Role " + Printable(role) + "\nKV Read:" + reads + "\nKV Write:" + writes);
}

int ShowRole(const Invocation& call, const std::string& role, client::EtcdClient& client) {
  etcdserverpb::AuthRoleGetRequest request;
  request.set_role(role);
  return PrintResponse(call, InvokeAuth<etcdserverpb::AuthRoleGetResponse>(client, "RoleGet", request, true),
                       [&](const auto& response) { PrintPermissions(call, role, response); });
}

Result<std::string> ReadNewPassword(const Invocation& call) {
  return call.flags.GetBool("interactive") ? AskNewPassword(call.arguments[0]) : ReadPassword();
}

int CreateUser(Invocation& call) {
  std::string name = call.arguments[0];
  etcdserverpb::AuthUserAddRequest request;
  const std::size_t colon = name.find(':');
  if (call.flags.GetBool("no-password")) {
    request.mutable_options()->set_no_password(true);
  } else if (!call.flags.GetString("new-user-password").empty()) {
    request.set_password(call.flags.GetString("new-user-password"));
  } else if (colon != std::string::npos) {
    request.set_password(name.substr(colon + 1));
    name.resize(colon);
    if (name.empty()) return FailUsage(call, "empty user name is not allowed");
  } else {
    const Result<std::string> password = ReadNewPassword(call);
    if (!password.ok()) return FailUsage(call, password.status());
    request.set_password(*password);
  }

  request.set_name(name);
  return RunAuthChange<etcdserverpb::AuthUserAddResponse>(call, "UserAdd", request, UserJson(name),
                                                          "User " + name + " created");
}

int DeleteUser(Invocation& call) {
  const std::string& name = call.arguments[0];
  etcdserverpb::AuthUserDeleteRequest request;
  request.set_name(name);
  return RunAuthChange<etcdserverpb::AuthUserDeleteResponse>(call, "UserDelete", request, UserJson(name),
                                                             "User " + name + " deleted");
}

int GetUser(Invocation& call) {
  const std::string& name = call.arguments[0];
  const std::string title = "User: " + WithSafeNames(call, name);
  etcdserverpb::AuthUserGetRequest request;
  request.set_name(name);
  if (!call.flags.GetBool("detail") || call.connection.json) {
    return RunAuthQuery<etcdserverpb::AuthUserGetResponse>(call, "UserGet", request, [&](const auto& user) {
      const std::vector<std::string> roles(user.roles().begin(), user.roles().end());
      std::string text = title + "\nRoles:";
      for (const std::string& role : roles) text.append(" ").append(WithSafeNames(call, role));
      PrintResult(call, UserJson(name).Add("roles", roles), text);
    });
  }

  return WithClient(call, [&](client::EtcdClient& client) {
    const auto user = InvokeAuth<etcdserverpb::AuthUserGetResponse>(client, "UserGet", request, true);
    if (!user.ok()) return FailRequest(call, user.status());
    PrintLine(title);
    for (const std::string& role : user->roles()) {
      PrintLine("");
      if (const int exit = ShowRole(call, role, client); exit != 0) return exit;
    }
    return 0;
  });
}

int ListUsers(Invocation& call) {
  const auto print = [&](const etcdserverpb::AuthUserListResponse& list) {
    for (const std::string& name : list.users()) PrintResult(call, UserJson(name), WithSafeNames(call, name));
  };
  return RunAuthQuery<etcdserverpb::AuthUserListResponse>(call, "UserList", etcdserverpb::AuthUserListRequest(), print);
}

int SetPassword(Invocation& call) {
  const Result<std::string> password = ReadNewPassword(call);
  if (!password.ok()) return FailUsage(call, password.status());

  etcdserverpb::AuthUserChangePasswordRequest request;
  request.set_name(call.arguments[0]);
  request.set_password(*password);
  return RunAuthChange<etcdserverpb::AuthUserChangePasswordResponse>(call, "UserChangePassword", request,
                                                                     UserJson(request.name()), "Password updated");
}

int GrantRole(Invocation& call) {
  etcdserverpb::AuthUserGrantRoleRequest request;
  request.set_user(call.arguments[0]);
  request.set_role(call.arguments[1]);
  return RunAuthChange<etcdserverpb::AuthUserGrantRoleResponse>(
      call, "UserGrantRole", request, UserJson(request.user()).Add("role", request.role()),
      "Role " + request.role() + " is granted to user " + request.user());
}

int RevokeRole(Invocation& call) {
  etcdserverpb::AuthUserRevokeRoleRequest request;
  request.set_name(call.arguments[0]);
  request.set_role(call.arguments[1]);
  return RunAuthChange<etcdserverpb::AuthUserRevokeRoleResponse>(
      call, "UserRevokeRole", request, UserJson(request.name()).Add("role", request.role()),
      "Role " + request.role() + " is revoked from user " + request.name());
}

int CreateRole(Invocation& call) {
  const std::string& role = call.arguments[0];
  etcdserverpb::AuthRoleAddRequest request;
  request.set_name(role);
  return RunAuthChange<etcdserverpb::AuthRoleAddResponse>(call, "RoleAdd", request, RoleJson(role),
                                                          "Role " + role + " created");
}

int DeleteRole(Invocation& call) {
  const std::string& role = call.arguments[0];
  etcdserverpb::AuthRoleDeleteRequest request;
  request.set_role(role);
  return RunAuthChange<etcdserverpb::AuthRoleDeleteResponse>(call, "RoleDelete", request, RoleJson(role),
                                                             "Role " + role + " deleted");
}

int GetRole(Invocation& call) {
  return WithClient(call, [&](client::EtcdClient& client) { return ShowRole(call, call.arguments[0], client); });
}

int ListRoles(Invocation& call) {
  const auto print = [&](const etcdserverpb::AuthRoleListResponse& list) {
    for (const std::string& name : list.roles()) PrintResult(call, RoleJson(name), WithSafeNames(call, name));
  };
  return WithClient(call, [&](client::EtcdClient& client) {
    const auto list =
        InvokeAuth<etcdserverpb::AuthRoleListResponse>(client, "RoleList", etcdserverpb::AuthRoleListRequest(), true);
    return PrintResponse(call, list, print);
  });
}

// Parses the key at `key_index` and the optional end after it. An empty key means the smallest key.
Result<KeyInterval> ParsePermissionRange(const Invocation& call, std::size_t key_index) {
  const bool prefix = call.flags.GetBool("prefix");
  const bool from_key = call.flags.GetBool("from-key");
  if (prefix && from_key) return Status::InvalidArgument("--from-key and --prefix flags are mutually exclusive");
  const std::string& key = call.arguments[key_index];
  if (key.empty() && !prefix && !from_key) return KeyInterval{std::string(kOpenEnd), ""};

  const bool has_end = call.arguments.size() > key_index + 1;
  if (has_end && !key.empty() && (prefix || from_key)) {
    return Status::InvalidArgument(std::string("unexpected endkey argument with --") +
                                   (prefix ? "prefix" : "from-key") + " flag");
  }
  return SelectKeys(call.flags, {key, has_end ? call.arguments[key_index + 1] : ""});
}

int GrantPermission(Invocation& call) {
  const std::string& role = call.arguments[0];
  authpb::Permission::Type type{};
  if (!authpb::Permission::Type_Parse(absl::AsciiStrToUpper(call.arguments[1]), &type)) {
    return FailUsage(call, "invalid permission type: " + call.arguments[1]);
  }
  const Result<KeyInterval> keys = ParsePermissionRange(call, 2);
  if (!keys.ok()) return FailUsage(call, keys.status());
  // A script's variable may be unset by mistake.
  const bool covers_all_keys = call.arguments[2].empty() && keys->end == kOpenEnd;
  if (covers_all_keys && !call.as_etcdctl && !call.flags.GetBool("allow-empty")) {
    return FailUsage(call, "KEY is empty. To grant access to every key, add --allow-empty");
  }

  etcdserverpb::AuthRoleGrantPermissionRequest request;
  request.set_name(role);
  request.mutable_perm()->set_permtype(type);
  request.mutable_perm()->set_key(keys->key);
  request.mutable_perm()->set_range_end(keys->end);
  return RunAuthChange<etcdserverpb::AuthRoleGrantPermissionResponse>(call, "RoleGrantPermission", request,
                                                                      RoleJson(role), "Role " + role + " updated");
}

int RevokePermission(Invocation& call) {
  const std::string& role = call.arguments[0];
  const std::string& key = call.arguments[1];
  const Result<KeyInterval> keys = ParsePermissionRange(call, 1);
  if (!keys.ok()) return FailUsage(call, keys.status());

  etcdserverpb::AuthRoleRevokePermissionRequest request;
  request.set_role(role);
  request.set_key(keys->key);
  request.set_range_end(keys->end);
  const std::string range = keys->end.empty() ? "key " + key : "range " + RangeText(key, keys->end);
  return RunAuthChange<etcdserverpb::AuthRoleRevokePermissionResponse>(
      call, "RoleRevokePermission", request, RoleJson(role),
      "Permission of " + range + " is revoked from role " + role);
}

}  // namespace

std::vector<SharedCommand> UserCommands() {
  const std::vector<Flag> passwd_flags = {
      {"interactive", FlagType::kSwitch, "true",
       "prompt for the password twice; --interactive=false reads it from standard input"}};
  const std::vector<Flag> add_flags = {
      {"new-user-password", FlagType::kText, "", "set the password of the new user"},
      {"no-password", FlagType::kSwitch, "false", "create a user who authenticates only by client certificate"},
      passwd_flags[0]};
  const std::vector<Flag> get_flags = {{"detail", FlagType::kSwitch, "false", "also show each role's permissions"}};
  return {
      {"auth", "", "<enable or disable>", "Enable, disable or check authentication"},
      {"auth enable", "", "", "Enable authentication. The user root must exist", RunAuthEnable,
       "auth enable command does not accept any arguments"},
      {"auth disable", "", "", "Disable authentication, giving every client full access", RunAuthDisable,
       "auth disable command does not accept any arguments"},
      {"auth status", "", "", "Show whether authentication is enabled, and the auth revision", ShowAuthStatus,
       "auth status command does not accept any arguments"},
      {"user", "", "<subcommand>", "Manage users, their passwords and their roles"},
      {"user add", "NAME", "<user name or user:password> [options]", "Create a user, given as NAME or NAME:PASSWORD",
       CreateUser, "user add command requires user name as its argument", add_flags},
      {"user passwd", "NAME", "<user name> [options]", "Change a user's password. Logged-in clients must log in again",
       SetPassword, "user passwd command requires user name as its argument", passwd_flags},
      {"user delete", "NAME", "<user name>", "Delete a user", DeleteUser,
       "user delete command requires user name as its argument"},
      {"user get", "NAME", "<user name> [options]", "Show a user's roles", GetUser,
       "user get command requires user name as its argument", get_flags},
      {"user list", "", "", "List all users", ListUsers, "user list command requires no arguments"},
      {"user grant-role", "NAME ROLE", "<user name> <role name>", "Grant a role to a user", GrantRole,
       "user grant command requires user name and role name as its argument"},
      {"user revoke-role", "NAME ROLE", "<user name> <role name>", "Revoke a role from a user", RevokeRole,
       "user revoke-role requires user name and role name as its argument"}};
}

std::vector<SharedCommand> RoleCommands() {
  const std::vector<Flag> grant_flags = {kPrefixFlag, kFromKeyFlag, kAllowEmptyFlag};
  const std::vector<Flag> revoke_flags = {kPrefixFlag, kFromKeyFlag};
  return {{"role", "", "<subcommand>", "Manage roles and their key permissions"},
          {"role add", "ROLE", "<role name>", "Create a role", CreateRole,
           "role add command requires role name as its argument"},
          {"role delete", "ROLE", "<role name>", "Delete a role and revoke it from all users", DeleteRole,
           "role delete command requires role name as its argument"},
          {"role get", "ROLE", "<role name>", "Show a role's permissions", GetRole,
           "role get command requires role name as its argument"},
          {"role list", "", "", "List all roles", ListRoles, "role list command requires no arguments"},
          {"role grant-permission", "ROLE TYPE KEY [END]", "[options] <role name> <permission type> <key> [endkey]",
           "Grant a role access to a key or range", GrantPermission,
           "role grant command requires role name, permission type, and key [endkey] as its argument", grant_flags},
          {"role revoke-permission", "ROLE KEY [END]", "<role name> <key> [endkey]",
           "Revoke a permission. The range must match a granted range", RevokePermission,
           "role revoke-permission command requires role name and key [endkey] as its argument", revoke_flags}};
}

}  // namespace quorate::cli::etcdctl
