// `quorate auth`: whether users and permissions are asked for.
#include <CLI/CLI.hpp>
#include <cstdio>
#include <memory>
#include <string>

#include "base/reason.h"
#include "cli/admin/auth/auth_call.h"
#include "cli/admin/commands.h"
#include "cli/common/connection_flags.h"
#include "toolkit/json.h"

namespace quorate::cli {
namespace {

using Arguments = std::shared_ptr<ConnectionArguments>;

int Say(const ConnectionArguments& arguments, const char* text, bool enabled) {
  std::puts(arguments.json ? JsonObject().Add("enabled", enabled).Line().c_str() : text);
  return kExitGood;
}

}  // namespace

Status EnableAuth(client::EtcdClient& client) {
  const auto ask = [&client](const char* method, const auto& request, auto answer) {
    return client.Auth(method, request, &answer, false);
  };
  const auto enable = [&ask] {
    return ask("AuthEnable", etcdserverpb::AuthEnableRequest(), etcdserverpb::AuthEnableResponse());
  };
  Status enabled = enable();
  if (enabled.reason() != Reason::kRootRoleMissing) return enabled;
  etcdserverpb::AuthRoleAddRequest role;
  role.set_name("root");
  Status added = ask("RoleAdd", role, etcdserverpb::AuthRoleAddResponse());
  if (!added.ok() && added.reason() != Reason::kRoleExists) return added;
  etcdserverpb::AuthUserGrantRoleRequest grant;
  grant.set_user("root");
  grant.set_role("root");
  RETURN_IF_ERROR(ask("UserGrantRole", grant, etcdserverpb::AuthUserGrantRoleResponse()));
  return enable();
}

Status AddRootAndEnableAuth(client::EtcdClient& client) {
  etcdserverpb::AuthStatusResponse users;
  RETURN_IF_ERROR(client.Auth("AuthStatus", etcdserverpb::AuthStatusRequest(), &users, true));
  if (users.enabled()) return Status::Ok();

  etcdserverpb::AuthUserAddRequest root;
  root.set_name("root");
  root.mutable_options()->set_no_password(true);
  RETURN_IF_ERROR(ChangeAuth<etcdserverpb::AuthUserAddResponse>(client, "UserAdd", root));
  return EnableAuth(client);
}

namespace {

int Enable(const ConnectionArguments& arguments) {
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(arguments);
  if (!client.ok()) return FailToRun("auth enable", client.status().message());
  const Status enabled = EnableAuth(**client);
  if (!enabled.ok()) return Fail("auth enable", enabled);
  return Say(arguments, "Authentication Enabled", true);
}

int Disable(const ConnectionArguments& arguments) {
  return AskAuth<etcdserverpb::AuthDisableResponse>(
      arguments, "auth disable", "AuthDisable", etcdserverpb::AuthDisableRequest(), false,
      [&](const auto&) { Say(arguments, "Authentication Disabled", false); });
}

int ShowStatus(const ConnectionArguments& arguments) {
  return AskAuth<etcdserverpb::AuthStatusResponse>(
      arguments, "auth status", "AuthStatus", etcdserverpb::AuthStatusRequest(), true, [&](const auto& answer) {
        if (arguments.json) {
          JsonObject line;
          line.Add("enabled", answer.enabled()).Add("auth_revision", std::uint64_t{answer.authrevision()});
          std::puts(line.Line().c_str());
        } else {
          std::printf("Authentication Status: %s\nAuthRevision: %llu\n", answer.enabled() ? "true" : "false",
                      static_cast<unsigned long long>(answer.authrevision()));
        }
      });
}

void Add(CLI::App* auth, const char* name, const char* help, Action* action, int (*run)(const ConnectionArguments&)) {
  auto arguments = std::make_shared<ConnectionArguments>();
  CLI::App* command = auth->add_subcommand(name, help);
  AddConnectionOptions(*command, arguments.get());
  AddDataDirOption(*command, arguments.get());
  AddOutputOptions(*command, arguments.get());
  command->callback([arguments, action, run] { *action = [arguments, run] { return run(*arguments); }; });
}

}  // namespace

void AddAuth(CLI::App& app, Action* action) {
  CLI::App* auth = app.add_subcommand("auth", "Enable, disable or check authentication.");
  auth->require_subcommand(1);
  auth->footer(
      "First time:\n"
      "  quorate user add root:SECRET\n"
      "  quorate auth enable\n"
      "From then on, run: quorate COMMAND --user root:SECRET");
  Add(auth, "enable", "Enable authentication. The user root must exist.", action, Enable);
  Add(auth, "disable", "Disable authentication, giving every client full access.", action, Disable);
  Add(auth, "status", "Show whether authentication is enabled, and the auth revision.", action, ShowStatus);
  Add(auth, "console", "Print the web console's address, and create a login for it.", action, RunAuthConsole);
  auth->get_subcommand("console")->footer(
      "Run this as root of the space. It gives the user console-admin the role root and\n"
      "a new password. With --require-auth, it also enables users. In a space that is\n"
      "open to anyone, it changes nothing.\n"
      "To revoke the login, run: quorate user delete console-admin");
}

}  // namespace quorate::cli
