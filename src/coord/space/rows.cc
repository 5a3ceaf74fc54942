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
               &Space::copies, &Space::nodes, &Space::across_zones, &Space::quota_bytes, &Space::ports,
               &Space::generation, &Space::first, &Space::voters, &Space::wanted, &Space::leaving);
template <>
inline constexpr auto kFields<NodeZone> = std::tuple(&NodeZone::node, &NodeZone::zone);
template <>
inline constexpr auto kFields<FleetPolicy> =
    std::tuple(&FleetPolicy::version, &FleetPolicy::replace_after_ms, &FleetPolicy::moves_at_once, &FleetPolicy::zones,
               &FleetPolicy::draining);
template <>
inline constexpr auto kFields<Charter> = std::tuple(&Charter::generation, &Charter::wanted, &Charter::closed);

namespace {

bool AreCopies(const std::vector<ReplicaId>& ids) {
  return std::ranges::adjacent_find(ids, std::greater_equal()) == ids.end() &&
         (ids.empty() || GenerationOf(ids.front()) != 0);
}

bool IsPort(const SpacePort& port) {
  return port.wire >= SpacePort::Wire::kEtcd && port.wire <= SpacePort::Wire::kDns && port.port <= UINT16_MAX;
}

}  // namespace

std::string SpaceRowKey(GroupId group) {
  return "s" + OrderedNumber(group.value);
}

std::string RowOf(const Space& space) {
  return EncodeFieldsRow(space);
}

std::string RowOf(const FleetPolicy& policy) {
  return EncodeFieldsRow(policy);
}

std::string RowOf(const Charter& charter) {
  return EncodeFieldsRow(charter);
}

std::optional<Space> SpaceIn(std::string_view row) {
  std::optional<Space> space = DecodeFieldsRow<Space>(row);
  const bool good =
      space && space->group > kFleetGroup && space->phase >= Space::Phase::kPlanted &&
      space->phase <= Space::Phase::kForced && std::ranges::count(consensus::kProtocols, space->protocol) == 1 &&
      space->generation <= kGenerationMax && std::ranges::all_of(space->ports, IsPort) && AreCopies(space->first) &&
      AreCopies(space->voters) && AreCopies(space->wanted) && AreCopies(space->leaving);
  return good ? space : std::nullopt;
}

std::optional<FleetPolicy> PolicyIn(std::string_view row) {
  return DecodeFieldsRow<FleetPolicy>(row);
}

std::optional<Charter> CharterIn(std::string_view row) {
  std::optional<Charter> charter = DecodeFieldsRow<Charter>(row);
  return charter && charter->generation != 0 && AreCopies(charter->wanted) ? charter : std::nullopt;
}

}  // namespace quorate::coord
