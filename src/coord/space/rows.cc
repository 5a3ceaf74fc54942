#include "coord/space/rows.h"

#include <algorithm>
#include <functional>

#include "coord/rows.h"

namespace quorate::coord {

template <>
inline constexpr auto kFields<SpacePort> = std::tuple(&SpacePort::wire, &SpacePort::host, &SpacePort::port);
template <>
inline constexpr auto kFields<Space> =
    std::tuple(&Space::group, &Space::version, &Space::name, &Space::phase, &Space::protocol, &Space::created_ms,
               &Space::replica_count, &Space::nodes, &Space::distinct_zones, &Space::quota_bytes, &Space::ports,
               &Space::generation, &Space::initial_voters, &Space::voters, &Space::desired, &Space::leaving);
template <>
inline constexpr auto kFields<SpaceOverrides> =
    std::tuple(&SpaceOverrides::compaction, &SpaceOverrides::compaction_retention, &SpaceOverrides::trusted_ca,
               &SpaceOverrides::trusted_ca_expires_ms);
template <>
inline constexpr auto kFields<NodeZone> = std::tuple(&NodeZone::node, &NodeZone::zone);
template <>
inline constexpr auto kFields<NodeRoleEntry> = std::tuple(&NodeRoleEntry::node, &NodeRoleEntry::role);
template <>
inline constexpr auto kFields<RateLimit> =
    std::tuple(&RateLimit::space, &RateLimit::caller, &RateLimit::host, &RateLimit::requests_per_second,
               &RateLimit::bytes_per_second, &RateLimit::report_only);
template <>
inline constexpr auto kFields<ListedKey> =
    std::tuple(&ListedKey::kind, &ListedKey::name, &ListedKey::fingerprint, &ListedKey::peer_url,
               &ListedKey::created_ms, &ListedKey::expires_ms);
template <>
inline constexpr auto kFields<PlacementPolicy> =
    std::tuple(&PlacementPolicy::version, &PlacementPolicy::replace_after_ms, &PlacementPolicy::moves_at_once,
               &PlacementPolicy::zones, &PlacementPolicy::draining);
template <>
inline constexpr auto kFields<DesiredConfig> =
    std::tuple(&DesiredConfig::generation, &DesiredConfig::desired, &DesiredConfig::closed);

namespace {

bool AreValidReplicaIds(const std::vector<ReplicaId>& ids) {
  return std::ranges::adjacent_find(ids, std::greater_equal()) == ids.end() &&
         (ids.empty() || GenerationOf(ids.front()) != 0);
}

bool IsValidPort(const SpacePort& port) {
  return port.wire >= SpacePort::Wire::kEtcd && port.wire <= SpacePort::Wire::kDns && port.port <= UINT16_MAX;
}

// A row of a later version has the fields of version 1, followed by more fields.
template <class... Fields>
std::string EncodeExtendedRow(char version, const Fields&... fields) {
  Writer out;
  out.Put8(version);
  (EncodeField(fields, &out), ...);
  return std::move(out).Take();
}

template <class... Fields>
bool DecodeExtendedRow(std::string_view row, Fields*... fields) {
  const Bytes memory = Bytes::Copy(row.substr(1));
  BodyReader in(memory);
  (DecodeField(&in, fields), ...);
  return in.Done();
}

bool UsesSites(const Space& space) {
  return !space.leader_zones.empty() || !space.readers.empty();
}

bool UsesSites(const PlacementPolicy& policy) {
  return !policy.roles.empty() || !policy.leader_zones.empty();
}

// Each value has one encoding, because the table recomputes a stored row when it replaces that row.
std::optional<Space> DecodeExtendedSpace(std::string_view row) {
  Space space;
  const SpaceOverrides& overrides = space.overrides;
  space.needs_credentials = row.starts_with(kAccessRowVersion);
  const bool decoded = space.needs_credentials || row.starts_with(kSitesRowVersion)
                           ? DecodeExtendedRow(row, &space, &space.overrides, &space.leader_zones, &space.readers) &&
                                 (space.needs_credentials || UsesSites(space))
                           : DecodeExtendedRow(row, &space, &space.overrides) && overrides != SpaceOverrides();
  const bool has_retention = overrides.compaction >= SpaceOverrides::Compaction::kPeriodic;
  const bool valid = decoded && overrides.compaction <= SpaceOverrides::Compaction::kRevision &&
                     has_retention == (overrides.compaction_retention != 0);
  return valid ? std::optional(std::move(space)) : std::nullopt;
}

bool DecodeExtendedPolicy(std::string_view row, PlacementPolicy* policy) {
  if (row.starts_with(kSitesRowVersion))
    return DecodeExtendedRow(row, policy, &policy->roles, &policy->leader_zones) && UsesSites(*policy);
  if (row.starts_with(kRateLimitsRowVersion)) {
    return DecodeExtendedRow(row, policy, &policy->roles, &policy->leader_zones, &policy->rate_limits) &&
           !policy->rate_limits.empty();
  }

  const auto is_known = [](const ListedKey& key) { return key.kind <= ListedKey::Kind::kCa; };
  return DecodeExtendedRow(row, policy, &policy->roles, &policy->leader_zones, &policy->rate_limits,
                           &policy->listed_keys) &&
         !policy->listed_keys.empty() && std::ranges::all_of(policy->listed_keys, is_known);
}

}  // namespace

std::string SpaceRowKey(GroupId group) {
  return "s" + OrderedNumber(group.value);
}

std::uint32_t FeatureLevelOfRow(std::string_view row) {
  if (row.starts_with(kAccessRowVersion)) return kAccessLevel;
  if (row.starts_with(kRateLimitsRowVersion)) return kRateLimitsLevel;
  if (row.starts_with(kSitesRowVersion)) return kSitesLevel;
  return row.starts_with(kOverridesRowVersion) ? kSpaceOverridesLevel : 0;
}

std::string EncodeRow(const Space& space) {
  if (space.needs_credentials || UsesSites(space)) {
    const char version = space.needs_credentials ? kAccessRowVersion : kSitesRowVersion;
    return EncodeExtendedRow(version, space, space.overrides, space.leader_zones, space.readers);
  }
  if (space.overrides == SpaceOverrides()) return EncodeFieldsRow(space);
  return EncodeExtendedRow(kOverridesRowVersion, space, space.overrides);
}

std::string EncodeRow(const PlacementPolicy& policy) {
  if (!policy.listed_keys.empty()) {
    return EncodeExtendedRow(kAccessRowVersion, policy, policy.roles, policy.leader_zones, policy.rate_limits,
                             policy.listed_keys);
  }
  if (!policy.rate_limits.empty())
    return EncodeExtendedRow(kRateLimitsRowVersion, policy, policy.roles, policy.leader_zones, policy.rate_limits);
  if (!UsesSites(policy)) return EncodeFieldsRow(policy);
  return EncodeExtendedRow(kSitesRowVersion, policy, policy.roles, policy.leader_zones);
}

std::string EncodeRow(const DesiredConfig& config) {
  return config.readers.empty() ? EncodeFieldsRow(config) : EncodeExtendedRow(kSitesRowVersion, config, config.readers);
}

std::optional<Space> DecodeSpaceRow(std::string_view row) {
  const bool is_extended =
      row.starts_with(kOverridesRowVersion) || row.starts_with(kSitesRowVersion) || row.starts_with(kAccessRowVersion);
  std::optional<Space> space = is_extended ? DecodeExtendedSpace(row) : DecodeFieldsRow<Space>(row);
  const bool valid =
      space && space->group > kSystemGroup && space->phase >= Space::Phase::kRestoring &&
      space->phase <= Space::Phase::kForceDeleting && std::ranges::count(consensus::kProtocols, space->protocol) == 1 &&
      space->generation <= kGenerationMax && std::ranges::all_of(space->ports, IsValidPort) &&
      AreValidReplicaIds(space->initial_voters) && AreValidReplicaIds(space->voters) &&
      AreValidReplicaIds(space->desired) && AreValidReplicaIds(space->leaving) && AreValidReplicaIds(space->readers);
  return valid ? space : std::nullopt;
}

std::optional<PlacementPolicy> DecodePolicyRow(std::string_view row) {
  if (FeatureLevelOfRow(row) == 0 || row.starts_with(kOverridesRowVersion))
    return DecodeFieldsRow<PlacementPolicy>(row);
  PlacementPolicy policy;
  const auto is_known = [](const NodeRoleEntry& entry) { return entry.role <= NodeRole::kStandby; };
  const bool valid = DecodeExtendedPolicy(row, &policy) && std::ranges::all_of(policy.roles, is_known);
  return valid ? std::optional(std::move(policy)) : std::nullopt;
}

std::optional<DesiredConfig> DecodeDesiredConfigRow(std::string_view row) {
  std::optional<DesiredConfig> config = DesiredConfig();
  if (!row.starts_with(kSitesRowVersion)) {
    config = DecodeFieldsRow<DesiredConfig>(row);
  } else if (!DecodeExtendedRow(row, &*config, &config->readers) || config->readers.empty()) {
    return std::nullopt;
  }
  const bool valid =
      config && config->generation != 0 && AreValidReplicaIds(config->desired) && AreValidReplicaIds(config->readers);
  return valid ? config : std::nullopt;
}

}  // namespace quorate::coord
