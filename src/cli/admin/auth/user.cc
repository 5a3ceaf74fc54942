// `quorate user`: users, their passwords and roles. Meanings and sentences are etcdctl's.
#include <CLI/CLI.hpp>
#include <cstdio>
#include <memory>
#include <string>
#include <vector>

#include "cli/admin/auth/auth_call.h"
#include "cli/admin/auth/role_print.h"
#include "cli/admin/commands.h"
#include "cli/common/connection_flags.h"
#include "toolkit/json.h"
#include "toolkit/output.h"
#include "toolkit/password.h"

namespace quorate::cli {
namespace {

struct UserArguments : ConnectionArguments {
  std::string name;
  std::string role;
  std::string new_password;
  bool no_password = false;
  bool interactive = true;
  bool detail = false;
};

// One line: a sentence, or the user (and role) that it is about.
void SayOfUser(const UserArguments& arguments, const std::string& sentence) {
  if (!arguments.json) return void(std::puts(Printable(sentence).c_str()));
  JsonObject line;
  line.Add("user", arguments.name);
  if (!arguments.role.empty()) line.Add("role", arguments.role);
  std::puts(line.Line().c_str());
}

Result<std::string> TypedPassword(const UserArguments& arguments) {
  return arguments.interactive ? AskNewPassword(arguments.name) : ReadPassword();
}

int CreateUser(UserArguments& arguments) {
  etcdserverpb::AuthUserAddRequest request;
  request.mutable_options()->set_no_password(arguments.no_password);
  const std::size_t colon = arguments.name.find(':');
  if (arguments.no_password) {
    // known by its certificate
  } else if (!arguments.new_password.empty()) {
    request.set_password(arguments.new_password);
  } else if (colon != std::string::npos) {
    request.set_password(arguments.name.substr(colon + 1));
    arguments.name.resize(colon);
    if (arguments.name.empty()) return FailToRun("user add", "empty user name is not allowed");
  } else {
    const Result<std::string> typed = TypedPassword(arguments);
    if (!typed.ok()) return FailToRun("user add", typed.status().message());
    request.set_password(*typed);
  }
  request.set_name(arguments.name);
  return AskAuth<etcdserverpb::AuthUserAddResponse>(arguments, "user add", "UserAdd", request, false, [&](const auto&) {
    SayOfUser(arguments, "User " + arguments.name + " created");
  });
}

int ChangePassword(UserArguments& arguments) {
  const Result<std::string> typed = TypedPassword(arguments);
  if (!typed.ok()) return FailToRun("user passwd", typed.status().message());
  etcdserverpb::AuthUserChangePasswordRequest request;
  request.set_name(arguments.name);
  request.set_password(*typed);
  return AskAuth<etcdserverpb::AuthUserChangePasswordResponse>(
      arguments, "user passwd", "UserChangePassword", request, false,
      [&](const auto&) { SayOfUser(arguments, "Password updated"); });
}

int DeleteUser(UserArguments& arguments) {
  etcdserverpb::AuthUserDeleteRequest request;
  request.set_name(arguments.name);
  return AskAuth<etcdserverpb::AuthUserDeleteResponse>(
      arguments, "user delete", "UserDelete", request, false,
      [&](const auto&) { SayOfUser(arguments, "User " + arguments.name + " deleted"); });
}

int ShowRoles(const UserArguments& arguments, const std::vector<std::string>& roles) {
  std::printf("User: %s\n", Printable(arguments.name).c_str());
  for (const std::string& role : roles) {
    etcdserverpb::AuthRoleGetRequest request;
    request.set_role(role);
    const int status = AskAuth<etcdserverpb::AuthRoleGetResponse>(arguments, "user get", "RoleGet", request, true,
                                                                  [&](const auto& answer) {
                                                                    std::puts("");
                                                                    PrintRole(role, answer, arguments.json);
                                                                  });
    if (status != kExitGood) return status;
  }
  return kExitGood;
}

int ShowUser(const UserArguments& arguments, const etcdserverpb::AuthUserGetResponse& answer) {
  const std::vector<std::string> roles(answer.roles().begin(), answer.roles().end());
  if (arguments.json) {
    std::puts(JsonObject().Add("user", arguments.name).Add("roles", roles).Line().c_str());
    return kExitGood;
  }
  if (arguments.detail) return ShowRoles(arguments, roles);
  std::string line = "Roles:";
  for (const std::string& role : roles) line.append(" ").append(role);
  std::printf("User: %s\n%s\n", Printable(arguments.name).c_str(), Printable(line).c_str());
  return kExitGood;
}

int GetUser(UserArguments& arguments) {
  etcdserverpb::AuthUserGetRequest request;
  request.set_name(arguments.name);
  int shown = kExitGood;
  const int asked =
      AskAuth<etcdserverpb::AuthUserGetResponse>(arguments, "user get", "UserGet", request, true,
                                                 [&](const auto& answer) { shown = ShowUser(arguments, answer); });
  return asked == kExitGood ? shown : asked;
}

int ListUsers(UserArguments& arguments) {
  return AskAuth<etcdserverpb::AuthUserListResponse>(
      arguments, "user list", "UserList", etcdserverpb::AuthUserListRequest(), true, [&](const auto& answer) {
        for (const std::string& name : answer.users()) {
          std::puts(arguments.json ? JsonObject().Add("user", name).Line().c_str() : Printable(name).c_str());
        }
      });
}

int GrantToUser(UserArguments& arguments) {
  etcdserverpb::AuthUserGrantRoleRequest request;
  request.set_user(arguments.name);
  request.set_role(arguments.role);
  return AskAuth<etcdserverpb::AuthUserGrantRoleResponse>(
      arguments, "user grant-role", "UserGrantRole", request, false,
      [&](const auto&) { SayOfUser(arguments, "Role " + arguments.role + " is granted to user " + arguments.name); });
}

int RevokeFromUser(UserArguments& arguments) {
  etcdserverpb::AuthUserRevokeRoleRequest request;
  request.set_name(arguments.name);
  request.set_role(arguments.role);
  return AskAuth<etcdserverpb::AuthUserRevokeRoleResponse>(
      arguments, "user revoke-role", "UserRevokeRole", request, false,
      [&](const auto&) { SayOfUser(arguments, "Role " + arguments.role + " is revoked from user " + arguments.name); });
}

struct UserCommand {
  CLI::App* app;
  std::shared_ptr<UserArguments> arguments;
};

UserCommand AddUserCommand(CLI::App* user, const char* name, const char* help, Action* action,
                           int (*run)(UserArguments&)) {
  auto arguments = std::make_shared<UserArguments>();
  CLI::App* command = user->add_subcommand(name, help);
  AddConnectionOptions(*command, arguments.get());
  AddDataDirOption(*command, arguments.get());
  AddOutputOptions(*command, arguments.get());
  command->callback([arguments, action, run] { *action = [arguments, run] { return run(*arguments); }; });
  return {command, arguments};
}

void AddInteractive(const UserCommand& command) {
  command.app->add_flag("--interactive", command.arguments->interactive,
                        "prompt for the password twice; --interactive=false reads it from standard input");
}

}  // namespace

void AddUser(CLI::App& app, Action* action) {
  CLI::App* user = app.add_subcommand("user", "Manage users, their passwords and their roles.");
  user->require_subcommand(1);
  UserCommand command = AddUserCommand(user, "add", "Create a user.", action, CreateUser);
  command.app->add_option("NAME", command.arguments->name, "user name, or NAME:PASSWORD")->required();
  command.app->add_option("--new-user-password", command.arguments->new_password, "password of the new user");
  command.app->add_flag("--no-password", command.arguments->no_password,
                        "create a user who authenticates only by client certificate");
  AddInteractive(command);
  command = AddUserCommand(user, "passwd", "Change a user's password. Logged-in clients must log in again.", action,
                           ChangePassword);
  command.app->add_option("NAME", command.arguments->name)->required();
  AddInteractive(command);
  command = AddUserCommand(user, "delete", "Delete a user.", action, DeleteUser);
  command.app->add_option("NAME", command.arguments->name)->required();
  command = AddUserCommand(user, "get", "Show a user's roles.", action, GetUser);
  command.app->add_option("NAME", command.arguments->name)->required();
  command.app->add_flag("--detail", command.arguments->detail, "also show each role's permissions");
  AddUserCommand(user, "list", "List all users.", action, ListUsers);
  for (const bool grant : {true, false}) {
    command = grant ? AddUserCommand(user, "grant-role", "Grant a role to a user.", action, GrantToUser)
                    : AddUserCommand(user, "revoke-role", "Revoke a role from a user.", action, RevokeFromUser);
    command.app->alias(grant ? "grant" : "revoke");  // etcdctl takes beginnings of its commands' names
    command.app->add_option("NAME", command.arguments->name)->required();
    command.app->add_option("ROLE", command.arguments->role)->required();
  }
}

}  // namespace quorate::cli
