#include "import/access_rules.h"

#include <algorithm>
#include <iterator>
#include <set>

#include "frontend/consul/migration/records.h"

namespace quorate::cli {
namespace {

struct AccessRules {
  bool has_authentication = false;
  bool is_listed = false;  // False if the caller is not root. `users` and `roles` are then empty.
  std::set<std::string> users = {}, roles = {};
};

Result<AccessRules> ReadAccessRules(client::EtcdClient& client, const Patience& patience) {
  const auto read = [&](const char* method, const google::protobuf::MessageLite& request,
                        google::protobuf::MessageLite* response) {
    return TryAgain(patience,
                    [&]() -> Result<bool> {
                      RETURN_IF_ERROR(client.Auth(method, request, response, /*reads=*/true));
                      return true;
                    })
        .status();
  };

  etcdserverpb::AuthUserListResponse users;
  const Status listed = read("UserList", etcdserverpb::AuthUserListRequest(), &users);
  if (listed.code() == StatusCode::kPermissionDenied) return AccessRules{.has_authentication = true};
  RETURN_IF_ERROR(listed);
  etcdserverpb::AuthRoleListResponse roles;
  RETURN_IF_ERROR(read("RoleList", etcdserverpb::AuthRoleListRequest(), &roles));
  AccessRules rules{.is_listed = true,
                    .users = {users.users().begin(), users.users().end()},
                    .roles = {roles.roles().begin(), roles.roles().end()}};

  // Authentication needs the user root. etcd 3.4 cannot say whether it is enabled, so that user must count as a sign.
  if (!rules.users.contains("root")) return rules;
  etcdserverpb::AuthStatusResponse status;
  const Status answered = read("AuthStatus", etcdserverpb::AuthStatusRequest(), &status);
  if (answered.code() != StatusCode::kUnimplemented) RETURN_IF_ERROR(answered);
  rules.has_authentication = !answered.ok() || status.enabled();
  return rules;
}

void AddMissingNames(const char* kind, const std::set<std::string>& source, const std::set<std::string>& destination,
                     std::vector<std::string>* missing) {
  std::vector<std::string> names;
  std::ranges::set_difference(source, destination, std::back_inserter(names));
  if (!names.empty()) missing->push_back(frontend::consul::migration::ListSomeNames(kind, names));
}

}  // namespace

Result<std::vector<std::string>> ListMissingAccessRules(client::EtcdClient& source, client::EtcdClient& destination,
                                                        const Patience& patience, bool compare_names) {
  ASSIGN_OR_RETURN(const AccessRules old_rules, ReadAccessRules(source, patience));
  ASSIGN_OR_RETURN(AccessRules new_rules, ReadAccessRules(destination, patience));

  std::vector<std::string> missing;
  if (old_rules.has_authentication && !new_rules.has_authentication)
    missing.emplace_back("authentication, so anyone could read and write the keys.");
  if (!compare_names) return missing;

  const bool source_has_names = !old_rules.users.empty() || !old_rules.roles.empty();
  if (!old_rules.is_listed || (source_has_names && !new_rules.is_listed)) {
    missing.emplace_back("the users and roles, which only root may compare (see --from-user and --user).");
    return missing;
  }
  new_rules.roles.insert("root");  // This role works without being created.
  AddMissingNames("users", old_rules.users, new_rules.users, &missing);
  AddMissingNames("roles", old_rules.roles, new_rules.roles, &missing);
  return missing;
}

}  // namespace quorate::cli
