// Enables authentication, for `auth enable` and for the commands that set up a cluster.
#include "base/reason.h"
#include "cli/admin/auth/auth_call.h"

namespace quorate::cli {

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

}  // namespace quorate::cli
