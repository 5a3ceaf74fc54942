#include "backup/restore/restore_spaces.h"

#include <algorithm>
#include <set>
#include <utility>

#include "coord/space/rows.h"
#include "spaces/placement/placement.h"

namespace quorate::server {
namespace {

constexpr auto kSpaceTable = static_cast<std::uint8_t>(store::Table::kSpace);

void PlaceBestEffort(coord::Space& space, const spaces::Nodes& nodes) {
  if (spaces::PlaceInitialReplicas(space, nodes).ok()) return;
  coord::Space relaxed = space;
  relaxed.nodes.clear();
  relaxed.distinct_zones = false;
  relaxed.replica_count = std::clamp<std::size_t>(space.replica_count, 1, nodes.size());
  CHECK(spaces::PlaceInitialReplicas(relaxed, nodes).ok());
  space.initial_voters = space.voters = space.desired = relaxed.desired;
}

}  // namespace

Result<SourceSpaceTable> ReadSpaceTable(const SourceState& old) {
  SourceSpaceTable table;
  if (old.header.feature_level < coord::kSpacesLevel) return table;
  std::set<GroupId> included;
  for (const SourceSpace& space : old.spaces) included.insert(space.row.group);
  const Status walked = old.WalkWithProgress("Reading", [&](const std::vector<replica::SnapshotRow>& rows) {
    for (const replica::SnapshotRow& row : rows) {
      if (row.table > kSpaceTable) return Status(StatusCode::kCancelled, "far enough");
      if (row.table < kSpaceTable) continue;
      if (row.key == coord::kPolicyRowKey)
        table.policy = coord::DecodePolicyRow(row.value.view()).value_or(table.policy);
      const std::optional<coord::Space> space = coord::DecodeSpaceRow(row.value.view());
      if (space && space->phase == coord::Space::Phase::kServing && !included.contains(space->group)) {
        table.missing_spaces.push_back(space->name);
      }
    }
    return Status();
  });
  if (!walked.ok() && walked.code() != StatusCode::kCancelled) return walked;
  std::ranges::sort(table.missing_spaces);
  return table;
}

std::string AbbreviateNames(const std::vector<std::string>& names) {
  constexpr std::size_t kNamesMax = 20;
  std::string text;
  for (std::size_t i = 0; i < std::min(names.size(), kNamesMax); ++i) text.append(i == 0 ? "" : ", ").append(names[i]);
  std::ranges::replace_if(
      text, [](char c) { return c < ' ' || c > '~'; }, '?');  // The names come from an untrusted file.
  return names.size() > kNamesMax ? text + " and " + std::to_string(names.size() - kNamesMax) + " more" : text;
}

std::vector<coord::Space> PlaceRestoredSpaces(const SourceState& old, const coord::PlacementPolicy& policy,
                                              const ServeConfig& config) {
  constexpr std::uint64_t kLowestGroup = std::uint64_t{1} << 62;
  spaces::Nodes nodes;
  for (const Member& member : config.members) {
    spaces::NodeInfo& node =
        nodes.emplace_back(spaces::NodeInfo{NodeIdOf(member.id), member.name, policy.ZoneOf(member.name)});
    node.role = policy.RoleOf(member.name, /*is_learner=*/false);
  }
  std::vector<coord::Space> spaces;
  for (const SourceSpace& source_space : old.spaces) {
    coord::Space& space = spaces.emplace_back(source_space.row);
    space.group = GroupId(kLowestGroup + (space.group.value + config.cluster.value) % kLowestGroup);
    space.version = 1;
    space.phase = coord::Space::Phase::kServing;
    PlaceBestEffort(space, nodes);
    for (spaces::NodeInfo& node : nodes) node.replica_count += coord::ReplicaOnNode(node.id, space.desired) ? 1 : 0;
  }
  return spaces;
}

std::vector<replica::SnapshotRow> MakeSpaceTableRows(const std::vector<coord::Space>& spaces,
                                                     coord::PlacementPolicy policy) {
  std::vector<replica::SnapshotRow> rows;
  policy.draining.clear();
  if (policy.version != 0)
    rows.push_back({kSpaceTable, std::string(coord::kPolicyRowKey), Bytes(coord::EncodeRow(policy))});
  for (const coord::Space& space : spaces)
    rows.push_back({kSpaceTable, coord::SpaceRowKey(space.group), Bytes(coord::EncodeRow(space))});
  std::ranges::sort(rows, {}, &replica::SnapshotRow::key);
  return rows;
}

}  // namespace quorate::server
