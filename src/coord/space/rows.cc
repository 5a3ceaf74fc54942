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

std::optional<Space> DecodeSpaceWithOverrides(std::string_view row) {
  const Bytes memory = Bytes::Copy(row.substr(1));
  BodyReader in(memory);
  Space space;
  DecodeField(&in, &space);
  DecodeField(&in, &space.overrides);
  const SpaceOverrides& overrides = space.overrides;
  const bool has_retention = overrides.compaction >= SpaceOverrides::Compaction::kPeriodic;
  const bool valid = in.Done() && overrides != SpaceOverrides() &&
                     overrides.compaction <= SpaceOverrides::Compaction::kRevision &&
                     has_retention == (overrides.compaction_retention != 0);
  return valid ? std::optional(std::move(space)) : std::nullopt;
}

}  // namespace

std::string SpaceRowKey(GroupId group) {
  return "s" + OrderedNumber(group.value);
}

std::string EncodeRow(const Space& space) {
  if (space.overrides == SpaceOverrides()) return EncodeFieldsRow(space);
  Writer out;
  out.Put8(kOverridesRowVersion);
  EncodeField(space, &out);
  EncodeField(space.overrides, &out);
  return std::move(out).Take();
}

std::string EncodeRow(const PlacementPolicy& policy) {
  return EncodeFieldsRow(policy);
}

std::string EncodeRow(const DesiredConfig& config) {
  return EncodeFieldsRow(config);
}

std::optional<Space> DecodeSpaceRow(std::string_view row) {
  std::optional<Space> space =
      row.starts_with(kOverridesRowVersion) ? DecodeSpaceWithOverrides(row) : DecodeFieldsRow<Space>(row);
  const bool valid = space && space->group > kSystemGroup && space->phase >= Space::Phase::kRestoring &&
                     space->phase <= Space::Phase::kForceDeleting &&
                     std::ranges::count(consensus::kProtocols, space->protocol) == 1 &&
                     space->generation <= kGenerationMax && std::ranges::all_of(space->ports, IsValidPort) &&
                     AreValidReplicaIds(space->initial_voters) && AreValidReplicaIds(space->voters) &&
                     AreValidReplicaIds(space->desired) && AreValidReplicaIds(space->leaving);
  return valid ? space : std::nullopt;
}

std::optional<PlacementPolicy> DecodePolicyRow(std::string_view row) {
  return DecodeFieldsRow<PlacementPolicy>(row);
}

std::optional<DesiredConfig> DecodeDesiredConfigRow(std::string_view row) {
  std::optional<DesiredConfig> config = DecodeFieldsRow<DesiredConfig>(row);
  return config && config->generation != 0 && AreValidReplicaIds(config->desired) ? config : std::nullopt;
}

}  // namespace quorate::coord
