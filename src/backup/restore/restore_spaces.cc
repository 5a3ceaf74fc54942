#include "backup/restore/restore_spaces.h"

#include <algorithm>
#include <set>
#include <utility>

#include "coord/space/rows.h"
#include "spaces/placement/placement.h"

namespace quorate::server {
namespace {

constexpr auto kTableOfSpaces = static_cast<std::uint8_t>(store::Table::kSpace);

void PlaceAnyhow(coord::Space& space, const fleet::Nodes& nodes) {
  if (fleet::PlaceFirst(space, nodes).ok()) return;
  coord::Space modest = space;
  modest.nodes.clear();
  modest.distinct_zones = false;
  modest.replica_count = std::clamp<std::size_t>(space.replica_count, 1, nodes.size());
  CHECK(fleet::PlaceFirst(modest, nodes).ok());
  space.first = space.voters = space.wanted = modest.wanted;
}

}  // namespace

Result<SourceSpaceTable> ReadSpaceTable(const OldState& old) {
  SourceSpaceTable found;
  if (old.header.feature_level < coord::kSpacesLevel) return found;
  std::set<GroupId> included;
  for (const OldSpace& space : old.spaces) included.insert(space.row.group);
  const Status walked = old.walk([&](const std::vector<replica::SnapshotRow>& rows) {
    for (const replica::SnapshotRow& row : rows) {
      if (row.table > kTableOfSpaces) return Status(StatusCode::kCancelled, "far enough");
      if (row.table < kTableOfSpaces) continue;
      if (row.key == coord::kPolicyRowKey) found.policy = coord::PolicyIn(row.value.view()).value_or(found.policy);
      const std::optional<coord::Space> space = coord::SpaceIn(row.value.view());
      if (space && space->phase == coord::Space::Phase::kServing && !included.contains(space->group)) {
        found.left_out.push_back(space->name);
      }
    }
    return Status();
  });
  if (!walked.ok() && walked.code() != StatusCode::kCancelled) return walked;
  std::ranges::sort(found.left_out);
  return found;
}

std::string SomeNames(const std::vector<std::string>& names) {
  constexpr std::size_t kNamesMax = 20;
  std::string text;
  for (std::size_t i = 0; i < std::min(names.size(), kNamesMax); ++i) text.append(i == 0 ? "" : ", ").append(names[i]);
  std::ranges::replace_if(
      text, [](char c) { return c < ' ' || c > '~'; }, '?');  // they come from a file
  return names.size() > kNamesMax ? text + " and " + std::to_string(names.size() - kNamesMax) + " more" : text;
}

std::vector<coord::Space> PlaceRestored(const OldState& old, const coord::PlacementPolicy& policy,
                                        const ServeConfig& config) {
  constexpr std::uint64_t kLowestGroup = std::uint64_t{1} << 62;
  fleet::Nodes nodes;
  for (const Member& member : config.members) {
    const auto zone = std::ranges::find(policy.zones, member.name, &coord::NodeZone::node);
    nodes.push_back({member.id, member.name, zone == policy.zones.end() ? "" : zone->zone});
  }
  std::vector<coord::Space> spaces;
  for (const OldSpace& former : old.spaces) {
    coord::Space& space = spaces.emplace_back(former.row);
    space.group = GroupId(kLowestGroup + (space.group.value + config.cluster.value) % kLowestGroup);
    space.version = 1;
    space.phase = coord::Space::Phase::kServing;
    PlaceAnyhow(space, nodes);
    for (fleet::NodeFacts& node : nodes) node.replica_count += coord::ReplicaOnNode(node.id, space.wanted) ? 1 : 0;
  }
  return spaces;
}

std::vector<replica::SnapshotRow> TableOf(const std::vector<coord::Space>& spaces, coord::PlacementPolicy policy) {
  std::vector<replica::SnapshotRow> rows;
  policy.draining.clear();
  if (policy.version != 0)
    rows.push_back({kTableOfSpaces, std::string(coord::kPolicyRowKey), Bytes(coord::RowOf(policy))});
  for (const coord::Space& space : spaces)
    rows.push_back({kTableOfSpaces, coord::SpaceRowKey(space.group), Bytes(coord::RowOf(space))});
  std::ranges::sort(rows, {}, &replica::SnapshotRow::key);
  return rows;
}

}  // namespace quorate::server
