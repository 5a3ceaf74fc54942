// Implements `quorate credentials`, which issues, lists and revokes the profiles and join tokens of a cluster.
//
// A credential only proves a name. The rights belong to the user of that name, so several credentials of one user can
// overlap. The services that a user may register are recorded as roles without permissions, and each new credential
// gets a Consul token for them.
#include <sys/stat.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <memory>
#include <set>

#include "base/prefix.h"
#include "base/reason.h"
#include "cli/admin/auth/auth_call.h"
#include "cli/admin/commands.h"
#include "cli/admin/setup/credentials_client.h"
#include "cli/common/connection_flags.h"
#include "client/profile.h"
#include "coord/auth/credential.h"
#include "frontend/consul/routes/instance_routes.h"
#include "node/authority/certificate_authority.h"
#include "node/config/config.h"
#include "toolkit/json.h"

namespace quorate::cli {
namespace setup {
namespace {

// No user can have such a name, so this is never a user's own role.
constexpr std::string_view kServiceRolePrefix = "service:";

struct CredentialsArguments {
  ConnectionArguments connection;
  std::string name;
  std::vector<std::string> prefixes;
  std::vector<std::string> services;
  bool all_keys = false;
  bool read_only = false;
  bool for_zookeeper = false;
  bool for_backups = false;
  bool for_monitoring = false;
  std::int64_t ttl_seconds = kJoinTokenSeconds;

  bool names_rights() const {
    return !prefixes.empty() || !services.empty() || all_keys || for_backups || for_monitoring;
  }
};

std::vector<authpb::Permission> PermissionsOf(const CredentialsArguments& arguments) {
  std::vector<authpb::Permission> all;
  const auto add = [&](const std::string& key, const std::string& end) {
    authpb::Permission& permission = all.emplace_back();
    permission.set_permtype(arguments.read_only ? authpb::Permission::READ : authpb::Permission::READWRITE);
    permission.set_key(key);
    permission.set_range_end(end);
  };
  for (const std::string& prefix : arguments.prefixes) add(prefix, PrefixEnd(prefix));
  if (arguments.all_keys) add(std::string(1, '\0'), std::string(1, '\0'));
  return all;
}

// The user's own role has the user's name.
std::set<std::string> RolesOf(const CredentialsArguments& arguments) {
  std::set<std::string> roles;
  if (arguments.for_backups) roles.insert(coord::kBackupRole);
  if (!PermissionsOf(arguments).empty()) roles.insert(arguments.name);
  for (const std::string& service : arguments.services) roles.insert(std::string(kServiceRolePrefix) + service);
  return roles;
}

// The new profile must not be able to do more than the command says. `user` may have no roles.
Status CheckHasNoOtherRights(client::EtcdClient& client, const CredentialsArguments& arguments,
                             const etcdserverpb::AuthUserGetResponse& user) {
  const std::set<std::string> roles = RolesOf(arguments);
  etcdserverpb::AuthRoleGetRequest get;
  get.set_role(arguments.name);
  etcdserverpb::AuthRoleGetResponse role;
  const Status found = roles.contains(arguments.name) ? client.Auth("RoleGet", get, &role, true) : Status::Ok();
  if (found.code() != StatusCode::kFailedPrecondition) RETURN_IF_ERROR(found);  // That code means: no such role.

  const std::vector<authpb::Permission> wanted = PermissionsOf(arguments);
  const auto is_wanted = [&wanted](const authpb::Permission& has) {
    return std::ranges::count(wanted, has.SerializeAsString(), &authpb::Permission::SerializeAsString) != 0;
  };
  const auto is_wanted_role = [&roles](const std::string& name) { return roles.contains(name); };
  if (std::ranges::all_of(user.roles(), is_wanted_role) && std::ranges::all_of(role.perm(), is_wanted))
    return Status::Ok();
  return Status::FailedPrecondition("the user or role " + arguments.name +
                                    " has other rights: name no rights to keep those, or choose another name");
}

Status GrantRights(client::EtcdClient& client, const CredentialsArguments& arguments) {
  etcdserverpb::AuthUserAddRequest add;
  add.set_name(arguments.name);
  add.mutable_options()->set_no_password(true);
  RETURN_IF_ERROR(ChangeAuth<etcdserverpb::AuthUserAddResponse>(client, "UserAdd", add));

  for (const std::string& name : RolesOf(arguments)) {
    etcdserverpb::AuthRoleAddRequest role;
    role.set_name(name);
    RETURN_IF_ERROR(ChangeAuth<etcdserverpb::AuthRoleAddResponse>(client, "RoleAdd", role));
    etcdserverpb::AuthUserGrantRoleRequest grant;
    grant.set_user(arguments.name);
    grant.set_role(name);
    RETURN_IF_ERROR(ChangeAuth<etcdserverpb::AuthUserGrantRoleResponse>(client, "UserGrantRole", grant));
  }
  for (const authpb::Permission& permission : PermissionsOf(arguments)) {
    etcdserverpb::AuthRoleGrantPermissionRequest grant;
    grant.set_name(arguments.name);
    *grant.mutable_perm() = permission;
    RETURN_IF_ERROR(ChangeAuth<etcdserverpb::AuthRoleGrantPermissionResponse>(client, "RoleGrantPermission", grant));
  }
  return Status::Ok();
}

// Returns the services that the user may register. `has_profiles` is true if credentials with its name are listed.
Result<std::vector<std::string>> CheckUser(client::EtcdClient& client, const CredentialsArguments& arguments,
                                           bool has_profiles) {
  etcdserverpb::AuthUserGetRequest get;
  get.set_name(arguments.name);
  etcdserverpb::AuthUserGetResponse user;
  const Status found = client.Auth("UserGet", get, &user, true);
  if (found.code() != StatusCode::kFailedPrecondition) RETURN_IF_ERROR(found);  // That code means: no such user.

  if (!found.ok() && has_profiles) {
    return Status::FailedPrecondition("a deleted user " + arguments.name +
                                      " has valid profiles, which would get the new rights: revoke them first");
  }
  if (arguments.names_rights()) {
    RETURN_IF_ERROR(CheckHasNoOtherRights(client, arguments, user));
    const bool shares_rights = arguments.services.empty() || !PermissionsOf(arguments).empty() || arguments.for_backups;
    if (has_profiles && shares_rights) std::fputs("The user's other profiles have these rights too.\n", stderr);
    if (has_profiles && !arguments.services.empty())
      std::fputs("The user's other profiles keep the services that they were created with.\n", stderr);
    return arguments.services;
  }
  if (!found.ok() && !arguments.for_zookeeper) {
    return Status::InvalidArgument(
        "there is no user " + arguments.name +
        ", so say what it may do: --prefix, --all-keys, --service, --zookeeper, --backups or --monitoring");
  }

  std::vector<std::string> services;
  for (const std::string& role : user.roles()) {
    if (role.starts_with(kServiceRolePrefix)) services.push_back(role.substr(kServiceRolePrefix.size()));
  }
  return services;
}

// Returns the client addresses of the members that have started, separated by commas.
Result<std::string> ClientAddressesOf(client::EtcdClient& client, const std::string& scheme) {
  etcdserverpb::MemberListRequest request;
  request.set_linearizable(true);
  ASSIGN_OR_RETURN(const etcdserverpb::MemberListResponse list, client.MemberList(request));
  std::set<std::string> addresses;
  for (const etcdserverpb::Member& member : list.members()) {
    for (const std::string& url : member.clienturls()) {
      const Result<env::HostPort> address = server::ParseAddress(url);
      if (address.ok() && url.starts_with("https://")) addresses.insert(scheme + address->ToString());
    }
  }
  if (addresses.empty()) return Status::FailedPrecondition("no member has a client port with TLS");

  std::string text;
  for (const std::string& address : addresses) text += (text.empty() ? "" : ",") + address;
  return text;
}

Status CheckCreateArguments(const CredentialsArguments& arguments, const std::string& space) {
  if (const Status valid = server::CheckCommonName(arguments.name); !valid.ok())
    return Status::InvalidArgument("NAME: " + valid.message());
  if (arguments.name.find('@') != std::string::npos)
    return Status::InvalidArgument("NAME has no @: select the space with --space");
  if (arguments.name == coord::kRootName && arguments.names_rights())
    return Status::InvalidArgument("root may do everything, so its rights cannot be chosen");
  if (arguments.name == coord::kBackupRole) return Status::InvalidArgument("NAME is reserved for a role");
  if (!space.empty() && (arguments.for_backups || arguments.for_monitoring))
    return Status::InvalidArgument("--backups and --monitoring concern the whole cluster: leave out --space");
  for (const std::string& service : arguments.services)
    RETURN_IF_ERROR(frontend::consul::CheckInstanceService(service));
  if (arguments.read_only && PermissionsOf(arguments).empty())
    return Status::InvalidArgument("--read-only needs --prefix or --all-keys");
  return Status::Ok();
}

Status PrintProfile(const std::string& profile) {
  if (struct stat out{}; ::fstat(STDOUT_FILENO, &out) == 0 && S_ISREG(out.st_mode))
    ::fchmod(STDOUT_FILENO, S_IRUSR | S_IWUSR);
  if (std::fputs(profile.c_str(), stdout) >= 0 && std::fflush(stdout) == 0) return Status::Ok();
  return Status::Internal("cannot write the profile");
}

// Creates the credential of a user other than root, and grants the rights that `arguments` names.
Result<v1::CreateCredentialResponse> CreateForUser(const CredentialsArguments& arguments, bool has_profiles,
                                                   v1::CreateCredentialRequest request,
                                                   client::EtcdClient& in_default) {
  ASSIGN_OR_RETURN(const std::unique_ptr<client::EtcdClient> in_space, MakeClient(arguments.connection));
  ASSIGN_OR_RETURN(const std::vector<std::string> services, CheckUser(*in_space, arguments, has_profiles));
  request.mutable_services()->Assign(services.begin(), services.end());

  // If the server refuses the services, for example without a Consul port, the user must not get their roles.
  ASSIGN_OR_RETURN(v1::CreateCredentialResponse created, CreateCredential(in_default, request));
  Status granted = AddRootAndEnableAuth(*in_space);
  if (granted.ok()) granted = GrantRights(*in_space, arguments);
  if (granted.ok()) return created;

  // Nobody has the key, but a listed credential without its user would block the next attempt.
  const std::string& id = created.credential().id();
  if (!RevokeCredentials(in_default, id).ok())
    std::fprintf(stderr, "Before you try again, run: quorate credentials revoke %s\n", id.c_str());
  return granted;
}

Status Create(const CredentialsArguments& arguments, client::EtcdClient& client) {
  const std::string space = arguments.connection.space == "default" ? "" : arguments.connection.space;
  RETURN_IF_ERROR(CheckCreateArguments(arguments, space));
  // This fails in a cluster that `quorate init` has not made, whose users must not be enabled by accident.
  ASSIGN_OR_RETURN(const v1::CredentialList listed, ListCredentials(client));
  ASSIGN_OR_RETURN(const std::string endpoints, ClientAddressesOf(client, "https://"));

  v1::CreateCredentialRequest request;
  request.set_name(space.empty() ? arguments.name : arguments.name + "@" + space);
  const auto has_listed = [&](v1::Credential::Kind kind) {
    return std::ranges::any_of(listed.credentials(),
                               [&](const auto& key) { return key.kind() == kind && key.name() == request.name(); });
  };
  const bool had_zookeeper = has_listed(v1::Credential::ZOOKEEPER_CLIENT);
  const bool is_root = arguments.name == coord::kRootName;
  const bool has_profiles = had_zookeeper || has_listed(v1::Credential::CLIENT);

  // A profile that names no rights is meant to replace another one, so it keeps ZooKeeper's port too.
  const bool for_zookeeper = is_root || arguments.for_zookeeper || (had_zookeeper && !arguments.names_rights());
  request.set_kind(for_zookeeper ? v1::Credential::ZOOKEEPER_CLIENT : v1::Credential::CLIENT);
  ASSIGN_OR_RETURN(
      const v1::CreateCredentialResponse created,
      is_root ? CreateCredential(client, request) : CreateForUser(arguments, has_profiles, request, client));
  std::fprintf(stderr, "Created the credential %s of %s.\n", created.credential().id().c_str(), request.name().c_str());
  if (endpoints.find(',') == std::string::npos)
    std::fputs("The profile has only one endpoint. If more nodes join, add them to it.\n", stderr);

  client::Profile profile{.endpoints = endpoints, .space = space, .consul_token = created.consul_token()};
  if (!profile.consul_token.empty()) {  // Without a token, a library would follow empty lists.
    for (const std::string& url : created.consul_urls())
      profile.consul_endpoints.append(profile.consul_endpoints.empty() ? "" : ",").append(url);
  }
  if (!profile.consul_token.empty() && created.consul_urls_size() <= std::ranges::count(endpoints, ','))
    std::fputs("Some nodes are down or have no Consul port, so the line consul-endpoints lacks them.\n", stderr);
  if (!arguments.services.empty())
    std::fputs("Services appear in DNS if the cluster is from `init --dns`. To add DNS: docs/guide/discovery.md\n",
               stderr);
  return PrintProfile(
      client::FormatProfile(profile, created.secret(), created.certificate(), created.ca_certificate()));
}

Status List(const CredentialsArguments& arguments, client::EtcdClient& client) {
  ASSIGN_OR_RETURN(const v1::CredentialList list, ListCredentials(client));
  std::fputs(FormatCredentials(list, arguments.connection.json).c_str(), stdout);
  return Status::Ok();
}

Status Revoke(const CredentialsArguments& arguments, client::EtcdClient& client) {
  const std::string& space = arguments.connection.space;
  const bool is_id = arguments.name.size() == 16 && ParseHexBytes(arguments.name);
  const bool lacks_space =
      !space.empty() && space != "default" && !is_id && arguments.name.find('@') == std::string::npos;
  ASSIGN_OR_RETURN(const v1::CredentialList revoked,
                   RevokeCredentials(client, lacks_space ? arguments.name + "@" + space : arguments.name));
  if (!arguments.connection.json) PrintLine("Revoked:");
  std::fputs(FormatCredentials(revoked, arguments.connection.json).c_str(), stdout);
  return Status::Ok();
}

Status PrintJoinCommand(const CredentialsArguments& arguments, client::EtcdClient& client) {
  ASSIGN_OR_RETURN(const std::string endpoints, ClientAddressesOf(client, ""));
  ASSIGN_OR_RETURN(const std::string command, MakeJoinCommand(client, endpoints, arguments.ttl_seconds));
  PrintLine(arguments.connection.json ? JsonObject().Add("command", command).Line() : command);
  return Status::Ok();
}

using CredentialsCommand = Status (*)(const CredentialsArguments&, client::EtcdClient&);

int RunInDefault(const std::string& name, CredentialsCommand command, const CredentialsArguments& arguments) {
  ConnectionArguments in_default = arguments.connection;
  in_default.space.clear();
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(in_default);
  if (!client.ok()) return FailToRun(name, client.status().message());
  const Status status = command(arguments, **client);
  return status.ok() ? kExitGood : Fail(name, status);
}

}  // namespace
}  // namespace setup

void AddCredentials(CLI::App& app, Action* action) {
  auto arguments = std::make_shared<setup::CredentialsArguments>();
  CLI::App* parent = app.add_subcommand("credentials", "Issue and revoke the profiles and join tokens of a cluster.");
  parent->require_subcommand(1);
  const auto add = [&](const std::string& name, const char* help, setup::CredentialsCommand run) {
    CLI::App* command = parent->add_subcommand(name, help);
    AddConnectionOptions(*command, &arguments->connection);
    AddDataDirOption(*command, &arguments->connection);
    command->callback([arguments, action, name, run] {
      *action = [arguments, name, run] { return setup::RunInDefault("credentials " + name, run, *arguments); };
    });
    return command;
  };

  CLI::App* create = add("create", "Print a new profile for a user, and add the user if needed.", setup::Create);
  create->add_option("NAME", arguments->name, "name of the user; root administers the cluster, or its --space")
      ->required();
  create->add_option("--prefix", arguments->prefixes, "let it use the keys and locks with this prefix; may be repeated")
      ->allow_extra_args(false);
  create
      ->add_option("--service", arguments->services,
                   "let it register instances of this service, and look up all services; may be repeated")
      ->allow_extra_args(false);
  create->add_flag("--all-keys", arguments->all_keys, "let it use all keys and locks of the space");
  create->add_flag("--read-only", arguments->read_only, "let it only read and watch those keys");
  create->add_flag("--zookeeper", arguments->for_zookeeper, "let it connect to the space's ZooKeeper port");
  create->add_flag("--backups", arguments->for_backups, "let it take backups, and so read everything");
  create->add_flag("--monitoring", arguments->for_monitoring, "let it read the metrics and the health reports");
  create->footer(
      "A profile never expires. To rotate one, create another for the same NAME without\n"
      "naming rights, hand it out, and revoke the old one by its id.\n"
      "Examples:\n"
      "  quorate credentials create shop --prefix shop/ >shop.profile\n"
      "  quorate credentials create web --service web >web.profile\n"
      "  quorate credentials create backup-host --backups >backups.profile");
  add("list", "List the credentials of clients and nodes, and the join tokens.", setup::List);
  add("revoke", "Withdraw credentials on all nodes, and cut off their connections.", setup::Revoke)
      ->add_option("NAME", arguments->name,
                   "id of one credential, name of a user for all of its credentials, or @SPACE")
      ->required();
  add("token", "Print the command that joins a new node.", setup::PrintJoinCommand)
      ->add_option("--ttl", arguments->ttl_seconds, "time until the token expires")
      ->capture_default_str();
}

}  // namespace quorate::cli
