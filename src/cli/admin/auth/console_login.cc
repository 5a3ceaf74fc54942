// Implements `quorate auth console`. After a secure setup, the administrator has only a certificate, which is awkward
// to use in a browser. This command uses it to create a password.
#include <openssl/rand.h>

#include <algorithm>
#include <array>
#include <string>

#include "absl/strings/escaping.h"
#include "base/reason.h"
#include "cli/admin/auth/auth_call.h"
#include "toolkit/json.h"

namespace quorate::cli {
namespace {

// The user `root` may have been created without a password, which cannot be changed later.
constexpr char kConsoleUser[] = "console-admin";

// Reads a key without credentials, as a browser would.
Result<bool> NeedsLogin(ConnectionArguments arguments, const std::string& url) {
  arguments.endpoints = url;
  for (std::string* credential : {&arguments.cert, &arguments.key, &arguments.user, &arguments.password})
    credential->clear();
  ASSIGN_OR_RETURN(const std::unique_ptr<client::EtcdClient> client, MakeClient(arguments));
  etcdserverpb::RangeRequest request;
  request.set_key("health");
  const Status read = client->Range(request).status();
  if (read.ok()) return false;
  if (read.code() == StatusCode::kPermissionDenied || read.reason() == Reason::kUserNameEmpty) return true;
  return Status(StatusCode::kFailedPrecondition,
                "a browser without a client certificate cannot use this port: " + read.message(), read.reason());
}

// Enabling users locks nobody out only if every node already refuses all callers but root.
Status CheckAllNodesRequireAuth(const ConnectionArguments& arguments) {
  ConnectionArguments in_default = arguments;
  in_default.space.clear();
  ASSIGN_OR_RETURN(const std::unique_ptr<client::EtcdClient> client, MakeClient(in_default));
  etcdserverpb::MemberListRequest request;
  request.set_linearizable(true);
  ASSIGN_OR_RETURN(const etcdserverpb::MemberListResponse list, client->MemberList(request));
  for (const etcdserverpb::Member& member : list.members()) {
    if (member.clienturls().empty() || list.members_size() == 1) continue;
    const Result<bool> needs_login = NeedsLogin(arguments, member.clienturls(0));
    if (!needs_login.ok() || !*needs_login)
      return Status::FailedPrecondition(Printable(member.name()) + " is unreachable, or lacks --require-auth");
  }
  return Status::Ok();
}

Status EnableUsers(const ConnectionArguments& arguments, client::EtcdClient& client) {
  if (const Status closed = CheckAllNodesRequireAuth(arguments); !closed.ok()) {
    return {StatusCode::kFailedPrecondition,
            "enabling users might lock out clients (" + closed.message() +
                "). To go on, run `quorate user add root` and `quorate auth enable`",
            closed.reason()};
  }
  return AddRootAndEnableAuth(client);
}

// Returns the user's new password. The role comes last, so that an earlier password never gains it.
Result<std::string> ResetConsoleUser(client::EtcdClient& client) {
  std::array<unsigned char, 16> random{};
  if (RAND_bytes(random.data(), random.size()) != 1) return Status::Internal("cannot generate a password");
  const std::string password = absl::BytesToHexString(std::string(random.begin(), random.end()));
  etcdserverpb::AuthUserAddRequest add;
  add.set_name(kConsoleUser);
  add.set_password(password);
  RETURN_IF_ERROR(ChangeAuth<etcdserverpb::AuthUserAddResponse>(client, "UserAdd", add));
  etcdserverpb::AuthUserGetRequest get;
  get.set_name(kConsoleUser);
  etcdserverpb::AuthUserGetResponse user;
  RETURN_IF_ERROR(client.Auth("UserGet", get, &user, true));
  etcdserverpb::AuthUserChangePasswordRequest change;
  change.set_name(kConsoleUser);
  change.set_password(password);
  RETURN_IF_ERROR(ChangeAuth<etcdserverpb::AuthUserChangePasswordResponse>(client, "UserChangePassword", change));
  // The caller may be this very user, whose login has just ended.
  if (std::count(user.roles().begin(), user.roles().end(), "root") > 0) return password;
  etcdserverpb::AuthUserGrantRoleRequest grant;
  grant.set_user(kConsoleUser);
  grant.set_role("root");
  RETURN_IF_ERROR(ChangeAuth<etcdserverpb::AuthUserGrantRoleResponse>(client, "UserGrantRole", grant));
  return password;
}

Status PrintConsoleLogin(const ConnectionArguments& arguments, client::EtcdClient& client) {
  etcdserverpb::AuthStatusResponse users;
  RETURN_IF_ERROR(client.Auth("AuthStatus", etcdserverpb::AuthStatusRequest(), &users, true));
  const client::Endpoint& endpoint = client.current();
  if (endpoint.port == 0) return Status::InvalidArgument("a browser cannot use a Unix socket: name a TCP port");
  const std::string origin = (endpoint.tls == nullptr ? "http://" : "https://") + endpoint.ToString();
  const std::string url = origin + "/console/" + (arguments.space.empty() ? "" : "#/overview?space=" + arguments.space);
  const bool as_json = arguments.json || arguments.write_out == "json";
  JsonObject json;
  json.Add("url", url);
  ASSIGN_OR_RETURN(const bool needs_login, NeedsLogin(arguments, origin));
  if (!needs_login) {
    PrintLine(as_json ? json.Line() : "Open " + url + "\nThis space needs no login.");
    return Status::Ok();
  }
  if (!users.enabled()) RETURN_IF_ERROR(EnableUsers(arguments, client));
  ASSIGN_OR_RETURN(const std::string password, ResetConsoleUser(client));
  if (as_json) {
    PrintLine(json.Add("user", std::string(kConsoleUser)).Add("password", password).Line());
    return Status::Ok();
  }
  if (!users.enabled()) PrintLine("Users are now enabled in this space.");
  PrintLine("Open " + url + "\nUser: " + kConsoleUser + "\nPassword: " + password);
  return Status::Ok();
}

}  // namespace

int RunAuthConsole(const ConnectionArguments& arguments) {
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(arguments);
  if (!client.ok()) return FailToRun("auth console", client.status().message());
  const Status status = PrintConsoleLogin(arguments, **client);
  return status.ok() ? kExitGood : Fail("auth console", status);
}

}  // namespace quorate::cli
