// `quorate role`: roles and the keys that they permit. Meanings and sentences are etcdctl's.
#include <CLI/CLI.hpp>
#include <cstdio>
#include <memory>
#include <string>
#include <vector>

#include "base/prefix.h"
#include "cli/admin/auth/auth_call.h"
#include "cli/admin/auth/role_print.h"
#include "cli/admin/commands.h"
#include "cli/common/connection_flags.h"
#include "cli/data/kv_requests.h"
#include "toolkit/json.h"
#include "toolkit/output.h"

namespace quorate::cli {
namespace {

const std::string kOpenEnd(1, '\0');

struct RoleArguments : ConnectionArguments {
  std::string role;
  std::string type;
  std::string key;
  std::string end;
  bool end_given = false;
  bool prefix = false;
  bool from_key = false;
  bool allow_empty = false;
};

struct GrantedKeys {
  std::string key, end;
};

// The empty key stands for the least one: with --prefix or --from-key for all.
Result<GrantedKeys> RangeOf(const RoleArguments& arguments) {
  if (arguments.prefix && arguments.from_key) {
    return Status::InvalidArgument("--from-key and --prefix flags are mutually exclusive");
  }
  const bool flagged = arguments.prefix || arguments.from_key;
  if (arguments.key.empty()) return GrantedKeys{kOpenEnd, flagged ? kOpenEnd : std::string()};
  if (flagged && arguments.end_given) {
    return Status::InvalidArgument(std::string("unexpected endkey argument with --") +
                                   (arguments.prefix ? "prefix" : "from-key") + " flag");
  }
  if (arguments.prefix) return GrantedKeys{arguments.key, PrefixEnd(arguments.key)};
  return GrantedKeys{arguments.key, arguments.from_key ? kOpenEnd : arguments.end};
}

void SayOfRole(const RoleArguments& arguments, const std::string& sentence) {
  std::puts(arguments.json ? JsonObject().AddBytes("role", arguments.role).Line().c_str()
                           : Printable(sentence).c_str());
}

int CreateRole(RoleArguments& arguments) {
  etcdserverpb::AuthRoleAddRequest request;
  request.set_name(arguments.role);
  return AskAuth<etcdserverpb::AuthRoleAddResponse>(arguments, "role add", "RoleAdd", request, false, [&](const auto&) {
    SayOfRole(arguments, "Role " + arguments.role + " created");
  });
}

int DeleteRole(RoleArguments& arguments) {
  etcdserverpb::AuthRoleDeleteRequest request;
  request.set_role(arguments.role);
  return AskAuth<etcdserverpb::AuthRoleDeleteResponse>(
      arguments, "role delete", "RoleDelete", request, false,
      [&](const auto&) { SayOfRole(arguments, "Role " + arguments.role + " deleted"); });
}

int GetRole(RoleArguments& arguments) {
  etcdserverpb::AuthRoleGetRequest request;
  request.set_role(arguments.role);
  return AskAuth<etcdserverpb::AuthRoleGetResponse>(
      arguments, "role get", "RoleGet", request, true,
      [&](const auto& answer) { PrintRole(arguments.role, answer, arguments.json); });
}

int ListRoles(RoleArguments& arguments) {
  return AskAuth<etcdserverpb::AuthRoleListResponse>(
      arguments, "role list", "RoleList", etcdserverpb::AuthRoleListRequest(), true, [&](const auto& answer) {
        for (const std::string& name : answer.roles()) {
          std::puts(arguments.json ? JsonObject().AddBytes("role", name).Line().c_str() : Printable(name).c_str());
        }
      });
}

int GrantToRole(RoleArguments& arguments) {
  etcdserverpb::AuthRoleGrantPermissionRequest request;
  request.set_name(arguments.role);
  const Result<GrantedKeys> range = RangeOf(arguments);
  if (!range.ok()) return FailToRun("role grant-permission", range.status().message());
  if (arguments.key.empty() && range->end == kOpenEnd && !arguments.allow_empty)
    return FailToRun("role grant-permission", "KEY is empty. To grant access to every key, add --allow-empty");

  authpb::Permission& permission = *request.mutable_perm();
  permission.set_key(range->key);
  permission.set_range_end(range->end);
  permission.set_permtype(arguments.type == "read"    ? authpb::Permission::READ
                          : arguments.type == "write" ? authpb::Permission::WRITE
                                                      : authpb::Permission::READWRITE);
  return AskAuth<etcdserverpb::AuthRoleGrantPermissionResponse>(
      arguments, "role grant-permission", "RoleGrantPermission", request, false,
      [&](const auto&) { SayOfRole(arguments, "Role " + arguments.role + " updated"); });
}

int RevokeFromRole(RoleArguments& arguments) {
  const Result<GrantedKeys> range = RangeOf(arguments);
  if (!range.ok()) return FailToRun("role revoke-permission", range.status().message());
  etcdserverpb::AuthRoleRevokePermissionRequest request;
  request.set_role(arguments.role);
  request.set_key(range->key);
  request.set_range_end(range->end);
  return AskAuth<etcdserverpb::AuthRoleRevokePermissionResponse>(
      arguments, "role revoke-permission", "RoleRevokePermission", request, false, [&](const auto&) {
        const std::string of = range->end.empty()       ? "key " + arguments.key
                               : range->end == kOpenEnd ? "range [" + arguments.key + ", <open ended>"
                                                        : "range [" + arguments.key + ", " + range->end + ")";
        SayOfRole(arguments, "Permission of " + of + " is revoked from role " + arguments.role);
      });
}

struct RoleCommand {
  CLI::App* app;
  std::shared_ptr<RoleArguments> arguments;
};

RoleCommand AddRoleCommand(CLI::App* role, const char* name, const char* help, Action* action,
                           int (*run)(RoleArguments&)) {
  auto arguments = std::make_shared<RoleArguments>();
  CLI::App* command = role->add_subcommand(name, help);
  AddConnectionOptions(*command, arguments.get());
  AddDataDirOption(*command, arguments.get());
  AddOutputOptions(*command, arguments.get());
  command->callback([arguments, action, run] { *action = [arguments, run] { return run(*arguments); }; });
  return {command, arguments};
}

void AddRange(const RoleCommand& command) {
  RoleArguments& arguments = *command.arguments;
  command.app->add_option("KEY", arguments.key)->required();
  command.app->add_option("END", arguments.end, "end of the range, exclusive (default: KEY only)")
      ->each([&arguments](const std::string&) { arguments.end_given = true; });
  command.app->add_flag("--prefix", arguments.prefix, "select all keys that start with KEY");
  command.app->add_flag("--from-key", arguments.from_key, "select KEY and all later keys, in byte order");
}

}  // namespace

void PrintRole(const std::string& role, const etcdserverpb::AuthRoleGetResponse& answer, bool json) {
  if (json) {
    std::vector<JsonObject> permissions;
    for (const authpb::Permission& permission : answer.perm()) {
      permissions.push_back(JsonObject()
                                .Add("type", authpb::Permission::Type_Name(permission.permtype()))
                                .AddBytes("key", permission.key())
                                .AddBytes("range_end", permission.range_end()));
    }
    std::puts(JsonObject().AddBytes("role", role).Add("permissions", permissions).Line().c_str());
    return;
  }
  std::string text = "Role " + Printable(role) + "\n";
  for (const auto type : {authpb::Permission::READ, authpb::Permission::WRITE}) {
    text += type == authpb::Permission::READ ? "KV Read:\n" : "KV Write:\n";
    for (const authpb::Permission& permission : answer.perm()) {
      if (permission.permtype() != type && permission.permtype() != authpb::Permission::READWRITE) continue;
      const std::string& key = permission.key();
      const std::string& end = permission.range_end();
      std::string range = end.empty() ? key : "[" + key + ", " + (end == kOpenEnd ? "<open ended>" : end + ")");
      if (!end.empty() && !key.empty() && PrefixEnd(key) == end) range += " (prefix " + key + ")";
      text +=
          "\t" + (key == kOpenEnd && end == kOpenEnd ? range : Printable(range)) + "\n";  // As etcdctl shows all keys.
    }
  }
  std::fwrite(text.data(), 1, text.size(), stdout);
}

void AddRole(CLI::App& app, Action* action) {
  CLI::App* role = app.add_subcommand("role", "Manage roles and their key permissions.");
  role->require_subcommand(1);
  RoleCommand command = AddRoleCommand(role, "add", "Create a role.", action, CreateRole);
  command.app->add_option("ROLE", command.arguments->role)->required();
  command = AddRoleCommand(role, "delete", "Delete a role and revoke it from all users.", action, DeleteRole);
  command.app->add_option("ROLE", command.arguments->role)->required();
  command = AddRoleCommand(role, "get", "Show a role's permissions.", action, GetRole);
  command.app->add_option("ROLE", command.arguments->role)->required();
  AddRoleCommand(role, "list", "List all roles.", action, ListRoles);
  command = AddRoleCommand(role, "grant-permission", "Grant a role access to a key or range.", action, GrantToRole);
  command.app->alias("grant");  // etcdctl takes beginnings of its commands' names
  command.app->add_option("ROLE", command.arguments->role)->required();
  command.app->add_option("TYPE", command.arguments->type, "read, write or readwrite")
      ->required()
      ->transform(CLI::IsMember({"read", "write", "readwrite"}, CLI::ignore_case));
  AddRange(command);
  command.app->add_flag("--allow-empty", command.arguments->allow_empty, "let an empty KEY select every key");
  command = AddRoleCommand(role, "revoke-permission", "Revoke a permission. The range must match a granted range.",
                           action, RevokeFromRole);
  command.app->alias("revoke");
  command.app->add_option("ROLE", command.arguments->role)->required();
  AddRange(command);
}

}  // namespace quorate::cli
