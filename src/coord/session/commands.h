// Declares the rules, encoding, plans and execution of the commands for leases, native sessions and cluster time
// (coord/command_families.h).
#pragma once

#include <cstdint>
#include <tuple>

#include "base/result.h"
#include "coord/command_kind.h"
#include "coord/session/types.h"

namespace quorate::coord {

struct Execution;
class KeyAccesses;

using SessionKinds = Kinds<
    Kind<LeaseGrantRequest, LeaseGrantResponse,
         KindRules{.number = 5,
                   .auth_rule = AuthRule::kAuthenticated,
                   .blocked_by_corrupt_alarm = true,
                   .opens_session = true}>,
    Kind<LeaseRevokeRequest, LeaseRevokeResponse,
         KindRules{.number = 6, .auth_rule = AuthRule::kKeyPermission, .blocked_by_corrupt_alarm = true}>,
    Kind<LeaseRenewRequest, LeaseRenewResponse, KindRules{.number = 7, .auth_rule = AuthRule::kKeyPermission}>,
    Kind<ExpireRequest, ExpireResponse, KindRules{.number = 8, .auth_rule = AuthRule::kInternal}>,
    Kind<AdvanceTime, AdvanceTimeResponse, KindRules{.number = 9, .auth_rule = AuthRule::kInternal}>,
    Kind<OpenSessionRequest, OpenSessionResponse,
         KindRules{
             .number = 18, .auth_rule = AuthRule::kAuthenticated, .level = kSessionsLevel, .opens_session = true}>,
    Kind<CloseSessionRequest, CloseSessionResponse,
         KindRules{.number = 19, .auth_rule = AuthRule::kKeyPermission, .level = kSessionsLevel}>,
    Kind<RenewSessionsRequest, RenewSessionsResponse,
         KindRules{.number = 20, .auth_rule = AuthRule::kInternal, .level = kSessionsLevel}>>;

template <>
inline constexpr auto kFields<LeaseGrantRequest> = std::tuple(&LeaseGrantRequest::id, &LeaseGrantRequest::ttl);
template <>
inline constexpr auto kFields<LeaseRevokeRequest> = std::tuple(&LeaseRevokeRequest::id);
template <>
inline constexpr auto kFields<LeaseRenewRequest> = std::tuple(&LeaseRenewRequest::id);
template <>
inline constexpr auto kFields<ExpireRequest> = std::tuple(&ExpireRequest::leases);
template <>
inline constexpr auto kFields<OpenSessionRequest> = std::tuple(&OpenSessionRequest::id, &OpenSessionRequest::ttl_ms);
template <>
inline constexpr auto kFields<CloseSessionRequest> = std::tuple(&CloseSessionRequest::id);
template <>
inline constexpr auto kFields<RenewSessionsRequest> = std::tuple(&RenewSessionsRequest::ids);

void AddKeyAccesses(const LeaseRevokeRequest& revoke, KeyAccesses* accesses);
void AddKeyAccesses(const LeaseRenewRequest& renew, KeyAccesses* accesses);
void AddKeyAccesses(const ExpireRequest& expire, KeyAccesses* accesses);
void AddKeyAccesses(const CloseSessionRequest& close, KeyAccesses* accesses);
void AddKeyAccesses(const RenewSessionsRequest& renew, KeyAccesses* accesses);

constexpr bool MayBeLong(const LeaseRevokeRequest&) {
  return true;
}
constexpr bool MayBeLong(const ExpireRequest&) {
  return true;
}
constexpr bool MayBeLong(const CloseSessionRequest&) {
  return true;
}
std::uint64_t AddsBytes(const LeaseGrantRequest& grant);

Result<LeaseGrantResponse> Execute(const LeaseGrantRequest& grant, const Execution& run);
Result<LeaseRevokeResponse> Execute(const LeaseRevokeRequest& revoke, const Execution& run);
Result<LeaseRenewResponse> Execute(const LeaseRenewRequest& renew, const Execution& run);
Result<ExpireResponse> Execute(const ExpireRequest& expire, const Execution& run);
Result<AdvanceTimeResponse> Execute(const AdvanceTime& advance, const Execution& run);
Result<OpenSessionResponse> Execute(const OpenSessionRequest& open, const Execution& run);
Result<CloseSessionResponse> Execute(const CloseSessionRequest& close, const Execution& run);
Result<RenewSessionsResponse> Execute(const RenewSessionsRequest& renew, const Execution& run);

}  // namespace quorate::coord
