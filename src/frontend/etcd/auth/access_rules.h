// AccessRules decides what a call must prove in a space: whom its certificate names, and which privilege it needs.
//
// Problem: by etcd's rules, a space without users admits anyone to everything. That would give a caller more than the
// data's own port does: a snapshot has the znodes and Consul's tokens, and a stranger could make itself root.
//
// Rule: a call is strict if one of these holds, and then a space without users admits only root.
//  - The node runs with --require-auth.
//  - The space is closed, or has its own CA. The certificates of that CA are admitted too, and nobody else but root.
//  - The call is administration, and the space's protection guards its administration.
// All three are settings, so no client can change the result by storing an ACL.
//
// Root is the certificate `root` or `root@SPACE`, the admin socket, or a user with the role root. A user of `default`
// who has that role is also root of a protected space, because that user can back the space up and delete it.
//
// AccessRules is a short-lived value. AuthGate, the console and cross-space transactions all use it.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>

#include "coord/backend.h"
#include "frontend/etcd/common/token_provider.h"
#include "frontend/etcd/common/wiring.h"

namespace quorate::frontend::etcd {

// Who may call a method. Each method has its rule in rpc_methods.cc.
enum class Rule : std::uint8_t {
  kAdmin,        // Root. The call changes the cluster or its users, or shows the data of other protocols.
  kMaintenance,  // Root, but without users also anyone who may use the space's keys.
  kAnyone,       // With a token or without.
  kUser,         // Any user. Some of these handlers check more.
  kKeys,         // Any user who has the permissions for the keys.
  kStream,       // The stream authorizes each of its requests.
};

class AccessRules {
 public:
  AccessRules(const AuthOptions& options, SpaceProtection protection, std::string_view space, Rule rule);

  bool is_strict() const { return is_strict_; }
  // Returns the credential that a client certificate gives. It is anonymous if the name is of another space. As in
  // etcd, a certificate names nobody in the JSON gateway, unless the call is strict.
  coord::Credential CredentialOf(std::string_view common_name, bool is_from_gateway) const;
  // Returns true if `who` is root's certificate, and so is root even while the space has no users.
  bool IsAdministrator(const coord::Credential& who) const;
  // `common_name` is that of the connection's certificate, even if `who` comes from a token.
  coord::Privilege PrivilegeOf(const coord::Credential& who, std::string_view common_name) const;
  // Returns true if root of `default` counts as root here, although the space does not know that user.
  bool AdmitsRootOfDefault() const;
  // Returns a refusal that names the setting which has caused it. Other results are returned unchanged.
  Status Explain(const coord::AuthResult& result) const;

 private:
  const bool requires_auth_;
  const bool has_certificate_names_;
  const SpaceProtection protection_;
  const std::string_view space_;  // Explain does not use it, and may be called after the name is gone.
  const Rule rule_;
  const bool is_guarded_;
  const bool is_strict_;
};

// A credential that may be valid in `default`, and the backend of `default` on the caller's thread.
struct LoginOfDefault {
  coord::Backend* backend = nullptr;
  coord::Credential who;
};
// Returns nullopt if `backend` is null, or if the token is known to belong to another space.
std::optional<LoginOfDefault> FindLoginOfDefault(coord::Backend* backend, TokenProvider& tokens,
                                                 std::string_view token);

// Like Backend::Admit. If the space refuses the caller, and `fallback` is root of `default`, the call is admitted, and
// `is_root_of_default` is true. The caller then goes on with RootCredential().
using AdmitCallback = std::function<void(coord::AuthResult result, bool is_root_of_default)>;
void AdmitOrAskDefault(coord::Backend& space, const coord::RequestContext& context, coord::Privilege privilege,
                       std::optional<LoginOfDefault> fallback, AdmitCallback done);
coord::Credential RootCredential();

}  // namespace quorate::frontend::etcd
