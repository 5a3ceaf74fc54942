#include "frontend/etcd/auth/access_rules.h"

#include <string>
#include <utility>
#include <variant>

#include "coord/auth/certificate_scope.h"

namespace quorate::frontend::etcd {
namespace {

using coord::SpaceAdmission;

bool IsRefusalOfCaller(const Status& status) {
  return status.code() == StatusCode::kPermissionDenied || status.code() == StatusCode::kUnauthenticated ||
         status.code() == StatusCode::kInvalidArgument;
}

}  // namespace

AccessRules::AccessRules(const AuthOptions& options, SpaceProtection protection, std::string_view space, Rule rule)
    : requires_auth_(options.required),
      has_certificate_names_(options.certificate_names),
      protection_(protection),
      space_(space),
      rule_(rule),
      is_guarded_(protection.guards_administration && rule == Rule::kAdmin),
      is_strict_(options.required || protection.admission != SpaceAdmission::kAnyone || is_guarded_) {}

coord::Credential AccessRules::CredentialOf(std::string_view common_name, bool is_from_gateway) const {
  if (!is_strict_ && (is_from_gateway || !has_certificate_names_)) return {};
  if (is_strict_ && coord::IsAdministrator(common_name, space_)) return RootCredential();

  const std::string_view user = coord::UserOfCertificate(common_name, space_);
  return user.empty() ? coord::Credential() : coord::UserCredential{std::string(user)};
}

bool AccessRules::IsAdministrator(const coord::Credential& who) const {
  const auto* certificate = std::get_if<coord::UserCredential>(&who);
  return is_strict_ && certificate != nullptr && certificate->name == coord::kRootName;
}

coord::Privilege AccessRules::PrivilegeOf(const coord::Credential& who, std::string_view common_name) const {
  using enum coord::Privilege;
  if (rule_ == Rule::kAnyone) return kNameOnly;

  // With --require-auth, the space's own port needs no certificate either, and its CA's certificates need users.
  const bool needs_certificate = protection_.admission == SpaceAdmission::kOwnCa && !requires_auth_;
  const bool has_certificate = coord::CertificateBelongsTo(common_name, space_);
  if (needs_certificate && !has_certificate) return kStrictAdmin;

  const bool needs_root = rule_ == Rule::kAdmin || rule_ == Rule::kMaintenance;
  const bool needs_users = is_strict_ && !IsAdministrator(who) && (!needs_certificate || is_guarded_);
  if (needs_users) return needs_root ? kStrictAdmin : kStrictUser;
  if (rule_ == Rule::kStream) return kNone;
  return needs_root ? kAdmin : kUser;
}

bool AccessRules::AdmitsRootOfDefault() const {
  return space_ != coord::kDefaultSpace && (protection_.admission != SpaceAdmission::kAnyone || is_guarded_);
}

Status AccessRules::Explain(const coord::AuthResult& result) const {
  // A space that has users names the user whom it denies, and gives a stranger another error.
  const bool lacks_users = result.status.code() == StatusCode::kPermissionDenied && result.user.empty();
  if (!lacks_users || !is_strict_ || requires_auth_) return result.status;

  const char* cause =
      "this call could reach data that ZooKeeper's ACLs, Consul's ACLs or a closed space protect, so it needs root. "
      "Use --data-dir on a node, or enable users, or start the nodes with --insecure";
  if (!is_guarded_ && protection_.admission == SpaceAdmission::kOwnCa) {
    cause = "this space admits only the certificates of its CA, and root";
  } else if (protection_.admission == SpaceAdmission::kUsers) {
    cause = "this space is closed, and has no users yet, so it admits only root";
  }
  return {StatusCode::kPermissionDenied, std::string("quorate: permission denied: ") + cause};
}

std::optional<LoginOfDefault> FindLoginOfDefault(coord::Backend* backend, TokenProvider& tokens,
                                                 std::string_view token) {
  TokenProvider::Shown shown = tokens.ShowAnywhere(token);
  if (backend == nullptr || (shown.space && shown.space != coord::kSystemGroup)) return std::nullopt;
  return LoginOfDefault{backend, std::move(shown.who)};
}

void AdmitOrAskDefault(coord::Backend& space, const coord::RequestContext& context, coord::Privilege privilege,
                       std::optional<LoginOfDefault> fallback, AdmitCallback done) {
  if (!fallback) {
    space.Admit(context, privilege,
                [done = std::move(done)](coord::AuthResult result) { done(std::move(result), false); });
    return;
  }

  const auto ask_default = [deadline_ns = context.deadline_ns, login = *std::move(fallback),
                            done = std::move(done)](const coord::AuthResult& own) {
    if (!IsRefusalOfCaller(own.status)) {
      done(own, false);
      return;
    }
    login.backend->Admit({.deadline_ns = deadline_ns, .who = login.who}, coord::Privilege::kStrictAdmin,
                         [own, done](const coord::AuthResult& in_default) {
                           const bool is_root = in_default.status.ok();
                           done(IsRefusalOfCaller(in_default.status) ? own : in_default, is_root);
                         });
  };
  space.Admit(context, privilege, ask_default);
}

coord::Credential RootCredential() {
  return coord::UserCredential{std::string(coord::kRootName)};
}

}  // namespace quorate::frontend::etcd
