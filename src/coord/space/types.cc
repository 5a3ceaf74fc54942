#include "coord/space/types.h"

#include <algorithm>

namespace quorate::coord {

std::string PlacementPolicy::ZoneOf(std::string_view node) const {
  const auto found = std::ranges::find(zones, node, &NodeZone::node);
  return found == zones.end() ? "" : found->zone;
}

NodeRole PlacementPolicy::RoleOf(std::string_view node, bool is_learner) const {
  const auto found = std::ranges::find(roles, node, &NodeRoleEntry::node);
  return found == roles.end() || (NeverVotes(found->role) && !is_learner) ? NodeRole::kRegular : found->role;
}

std::size_t PlacementPolicy::CountNeverVoting() const {
  return std::ranges::count_if(roles, NeverVotes, &NodeRoleEntry::role);
}

void PlacementPolicy::SetZone(const std::string& node, const std::string& zone) {
  std::erase_if(zones, [&node](const NodeZone& entry) { return entry.node == node; });
  zones.push_back({node, zone});
}

void PlacementPolicy::SetRole(const std::string& node, NodeRole role) {
  std::erase_if(roles, [&node](const NodeRoleEntry& entry) { return entry.node == node; });
  roles.push_back({node, role});
}

Result<NodeRole> ParseNodeRole(std::string_view name) {
  const auto* const found = std::ranges::find(kNodeRoleNames, name);
  if (found != kNodeRoleNames.end()) return static_cast<NodeRole>(found - kNodeRoleNames.begin());
  return Status::InvalidArgument("quorate: a node's role is regular, tie-breaker, read-replica or standby");
}

Status ValidateLabel(std::string_view kind, std::string_view name) {
  const bool valid = !name.empty() && name.size() <= kLabelMax && name.front() != '-' && name.back() != '-' &&
                     name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") == std::string_view::npos;
  if (valid) return Status::Ok();
  return Status::InvalidArgument("quorate: the name of a " + std::string(kind) +
                                 " is 1 to 63 small letters, digits and dashes, with no dash at either end");
}

}  // namespace quorate::coord
