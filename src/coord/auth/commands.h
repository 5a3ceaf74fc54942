// Declares the rules, encoding and execution of the commands for users, roles and tokens (coord/command_families.h).
#pragma once

#include <tuple>

#include "base/result.h"
#include "coord/auth/types.h"
#include "coord/command_kind.h"

namespace quorate::coord {

struct Execution;

using AuthKinds = Kinds<
    Kind<AuthEnable, AuthResponse, KindRules{.number = 21, .auth_rule = AuthRule::kAdmin, .level = kAuthLevel}>,
    Kind<AuthDisable, AuthResponse, KindRules{.number = 22, .auth_rule = AuthRule::kAdmin, .level = kAuthLevel}>,
    Kind<AddUser, AuthResponse, KindRules{.number = 23, .auth_rule = AuthRule::kAdmin, .level = kAuthLevel}>,
    Kind<DeleteUser, AuthResponse, KindRules{.number = 24, .auth_rule = AuthRule::kAdmin, .level = kAuthLevel}>,
    Kind<ChangePassword, AuthResponse, KindRules{.number = 25, .auth_rule = AuthRule::kAdmin, .level = kAuthLevel}>,
    Kind<GrantRole, AuthResponse, KindRules{.number = 26, .auth_rule = AuthRule::kAdmin, .level = kAuthLevel}>,
    Kind<RevokeRole, AuthResponse, KindRules{.number = 27, .auth_rule = AuthRule::kAdmin, .level = kAuthLevel}>,
    Kind<AddRole, AuthResponse, KindRules{.number = 28, .auth_rule = AuthRule::kAdmin, .level = kAuthLevel}>,
    Kind<DeleteRole, AuthResponse, KindRules{.number = 29, .auth_rule = AuthRule::kAdmin, .level = kAuthLevel}>,
    Kind<GrantPermission, AuthResponse, KindRules{.number = 30, .auth_rule = AuthRule::kAdmin, .level = kAuthLevel}>,
    Kind<RevokePermission, AuthResponse, KindRules{.number = 31, .auth_rule = AuthRule::kAdmin, .level = kAuthLevel}>,
    Kind<AssignToken, AssignTokenResponse,
         KindRules{.number = 32, .auth_rule = AuthRule::kInternal, .level = kAuthLevel}>,
    Kind<RenewTokens, TokensResponse, KindRules{.number = 33, .auth_rule = AuthRule::kInternal, .level = kAuthLevel}>,
    Kind<ExpireTokens, TokensResponse, KindRules{.number = 34, .auth_rule = AuthRule::kInternal, .level = kAuthLevel}>>;

template <>
inline constexpr auto kFields<AddUser> = std::tuple(&AddUser::name, &AddUser::password_hash, &AddUser::no_password);
template <>
inline constexpr auto kFields<DeleteUser> = std::tuple(&DeleteUser::name);
template <>
inline constexpr auto kFields<ChangePassword> = std::tuple(&ChangePassword::name, &ChangePassword::password_hash);
template <>
inline constexpr auto kFields<GrantRole> = std::tuple(&GrantRole::user, &GrantRole::role);
template <>
inline constexpr auto kFields<RevokeRole> = std::tuple(&RevokeRole::user, &RevokeRole::role);
template <>
inline constexpr auto kFields<AddRole> = std::tuple(&AddRole::name);
template <>
inline constexpr auto kFields<DeleteRole> = std::tuple(&DeleteRole::name);
template <>
inline constexpr auto kFields<Permission> = std::tuple(&Permission::key, &Permission::end, &Permission::type);
template <>
inline constexpr auto kFields<GrantPermission> = std::tuple(&GrantPermission::role, &GrantPermission::permission);
template <>
inline constexpr auto kFields<RevokePermission> =
    std::tuple(&RevokePermission::role, &RevokePermission::key, &RevokePermission::end);
template <>
inline constexpr auto kFields<AssignToken> =
    std::tuple(&AssignToken::user, &AssignToken::secret_digest, &AssignToken::ttl_ms);
template <>
inline constexpr auto kFields<RenewTokens> = std::tuple(&RenewTokens::tokens);

Result<AuthResponse> Execute(const AuthEnable& enable, const Execution& run);
Result<AuthResponse> Execute(const AuthDisable& disable, const Execution& run);
Result<AuthResponse> Execute(const AddUser& add, const Execution& run);
Result<AuthResponse> Execute(const DeleteUser& erase, const Execution& run);
Result<AuthResponse> Execute(const ChangePassword& change, const Execution& run);
Result<AuthResponse> Execute(const GrantRole& grant, const Execution& run);
Result<AuthResponse> Execute(const RevokeRole& revoke, const Execution& run);
Result<AuthResponse> Execute(const AddRole& add, const Execution& run);
Result<AuthResponse> Execute(const DeleteRole& erase, const Execution& run);
Result<AuthResponse> Execute(const GrantPermission& grant, const Execution& run);
Result<AuthResponse> Execute(const RevokePermission& revoke, const Execution& run);
Result<AssignTokenResponse> Execute(const AssignToken& assign, const Execution& run);
Result<TokensResponse> Execute(const RenewTokens& renew, const Execution& run);
Result<TokensResponse> Execute(const ExpireTokens& expire, const Execution& run);

}  // namespace quorate::coord
