// Declares the rules, encoding and execution of the commands for members, the feature level, the history and alarms
// (coord/command_families.h).
#pragma once

#include <tuple>

#include "base/result.h"
#include "coord/cluster/types.h"
#include "coord/command_kind.h"

namespace quorate::coord {

struct Execution;

using ClusterKinds = Kinds<
    Kind<PublishMember, PublishMemberResponse, KindRules{.number = 10, .auth_rule = AuthRule::kInternal}>,
    Kind<RaiseFeatureLevel, RaiseFeatureLevelResponse, KindRules{.number = 11, .auth_rule = AuthRule::kInternal}>,
    Kind<AddMember, MembersResponse, KindRules{.number = 12, .auth_rule = AuthRule::kAdmin, .level = kMembersLevel}>,
    Kind<RemoveMember, MembersResponse, KindRules{.number = 13, .auth_rule = AuthRule::kAdmin, .level = kMembersLevel}>,
    Kind<UpdateMember, MembersResponse, KindRules{.number = 14, .auth_rule = AuthRule::kAdmin, .level = kMembersLevel}>,
    Kind<PromoteMember, MembersResponse,
         KindRules{.number = 15, .auth_rule = AuthRule::kAdmin, .level = kMembersLevel}>,
    Kind<ReplaceMember, MembersResponse,
         KindRules{.number = 16, .auth_rule = AuthRule::kAdmin, .level = kMembersLevel}>,
    Kind<AlarmRequest, AlarmResponse, KindRules{.number = 17, .auth_rule = AuthRule::kAdmin, .level = kMembersLevel}>,
    // It raises the level itself, so it is admitted at any level. A build that lacks kHistoryLevel halts at it.
    Kind<BeginHistory, RaiseFeatureLevelResponse, KindRules{.number = 35, .auth_rule = AuthRule::kInternal}>>;

template <>
inline constexpr auto kFields<PublishMember> =
    std::tuple(&PublishMember::id, &PublishMember::name, &PublishMember::peer_urls, &PublishMember::client_urls);
template <>
inline constexpr auto kFields<InitialMember> =
    std::tuple(&InitialMember::id, &InitialMember::name, &InitialMember::peer_urls);
template <>
inline constexpr auto kFields<RaiseFeatureLevel> = std::tuple(&RaiseFeatureLevel::level, &RaiseFeatureLevel::members);
template <>
inline constexpr auto kFields<BeginHistory> =
    std::tuple(&BeginHistory::raise, &BeginHistory::id, &BeginHistory::revision);
template <>
inline constexpr auto kFields<AddMember> = std::tuple(&AddMember::id, &AddMember::peer_urls, &AddMember::learner);
template <>
inline constexpr auto kFields<RemoveMember> = std::tuple(&RemoveMember::id);
template <>
inline constexpr auto kFields<UpdateMember> = std::tuple(&UpdateMember::id, &UpdateMember::peer_urls);
template <>
inline constexpr auto kFields<PromoteMember> = std::tuple(&PromoteMember::id);
template <>
inline constexpr auto kFields<ReplaceMember> =
    std::tuple(&ReplaceMember::old_id, &ReplaceMember::id, &ReplaceMember::peer_urls);
template <>
inline constexpr auto kFields<Alarm> = std::tuple(&Alarm::member, &Alarm::type);
template <>
inline constexpr auto kFields<AlarmRequest> = std::tuple(&AlarmRequest::activate, &AlarmRequest::alarm);

Result<PublishMemberResponse> Execute(const PublishMember& member, const Execution& run);
Result<RaiseFeatureLevelResponse> Execute(const RaiseFeatureLevel& raise, const Execution& run);
Result<RaiseFeatureLevelResponse> Execute(const BeginHistory& begin, const Execution& run);
Result<MembersResponse> Execute(const AddMember& add, const Execution& run);
Result<MembersResponse> Execute(const RemoveMember& remove, const Execution& run);
Result<MembersResponse> Execute(const UpdateMember& update, const Execution& run);
Result<MembersResponse> Execute(const PromoteMember& promote, const Execution& run);
Result<MembersResponse> Execute(const ReplaceMember& replace, const Execution& run);
Result<AlarmResponse> Execute(const AlarmRequest& request, const Execution& run);

}  // namespace quorate::coord
