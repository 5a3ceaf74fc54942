#include "coord/space/space_table.h"

#include <utility>

#include "base/bug.h"
#include "coord/rows.h"
#include "coord/space/errors.h"
#include "coord/space/rows.h"
#include "coord/tables.h"

namespace quorate::coord {
namespace {

constexpr std::string_view kDesiredConfigRowKey = "c";

Status BadSpaceRow() {
  return Status::InvalidArgument("quorate: that is no row of the table of spaces");
}

}  // namespace

SpaceTable::SpaceTable(Tables& tables) : tables_(tables) {
  tables_.Scan(store::Table::kSpace, [this](std::string_view key, std::string_view row) {
    if (!Load(key, row)) tables_.Damaged("the table of spaces");
  });
}

bool SpaceTable::Load(std::string_view key, std::string_view row) {
  if (key == kPolicyRowKey) {
    policy_ = DecodePolicyRow(row).value_or(PlacementPolicy());
    return policy_.version != 0;
  }
  if (key == kDesiredConfigRowKey) {
    desired_config_ = DecodeDesiredConfigRow(row).value_or(DesiredConfig());
    return desired_config_.generation != 0;
  }
  const std::optional<Space> space = DecodeSpaceRow(row);
  if (!space || key != SpaceRowKey(space->group) || names_.contains(space->name)) return false;
  Index(spaces_[space->group] = *space);
  return true;
}

void SpaceTable::Index(const Space& space) {
  names_[space.name] = space.group;
  for (const SpacePort& port : space.ports) ports_[port.port] = space.group;
}

void SpaceTable::Unindex(const Space& space) {
  names_.erase(space.name);
  for (const SpacePort& port : space.ports) ports_.erase(port.port);
}

const Space* SpaceTable::Find(GroupId group) const {
  const auto found = spaces_.find(group);
  return found == spaces_.end() ? nullptr : &found->second;
}

const Space* SpaceTable::FindByName(std::string_view name) const {
  const auto found = names_.find(name);
  return found == names_.end() ? nullptr : Find(found->second);
}

Status SpaceTable::CheckNameAndPortsUnused(const Space& space) const {
  if (const Space* existing = FindByName(space.name); existing != nullptr && existing->group != space.group) {
    const bool deleted = existing->phase >= Space::Phase::kDeleting;
    return {StatusCode::kAlreadyExists,
            "quorate: space " + space.name + (deleted ? " is still being deleted" : " exists already")};
  }
  for (const SpacePort& port : space.ports) {
    const auto owner = ports_.find(port.port);
    if (owner == ports_.end() || owner->second == space.group) continue;
    return {StatusCode::kAlreadyExists,
            "quorate: port " + std::to_string(port.port) + " leads to space " + Find(owner->second)->name + " already"};
  }
  return {};
}

Status SpaceTable::Put(std::string_view row) {
  const std::optional<Space> space = DecodeSpaceRow(row);
  if (!space) return BadSpaceRow();
  const Space* before = Find(space->group);
  const bool is_next_version = space->version == (before == nullptr ? 1 : before->version + 1);
  if (!is_next_version && !QUORATE_BUG(spaces_row_of_any_version)) return errors::VersionConflict();
  RETURN_IF_ERROR(CheckNameAndPortsUnused(*space));
  if (before == nullptr && spaces_.size() >= kSpacesMax) {
    return Status::ResourceExhausted("quorate: a fleet has at most " + std::to_string(kSpacesMax) + " spaces");
  }
  WriteRow(SpaceRowKey(space->group), before == nullptr ? "" : EncodeRow(*before), EncodeRow(*space));
  if (before != nullptr) Unindex(*before);
  Index(spaces_[space->group] = *space);
  return {};
}

Status SpaceTable::Erase(GroupId group, std::uint64_t version) {
  const Space* space = Find(group);
  if (space == nullptr || space->version != version) return errors::VersionConflict();
  tables_.Erase(store::Table::kSpace, SpaceRowKey(group), EncodeRow(*space));
  Unindex(*space);
  spaces_.erase(group);
  ++change_count_;
  return {};
}

Status SpaceTable::SetPolicy(std::string_view row) {
  const std::optional<PlacementPolicy> policy = DecodePolicyRow(row);
  if (!policy) return BadSpaceRow();
  if (policy->version != policy_.version + 1) return errors::VersionConflict();
  WriteRow(std::string(kPolicyRowKey), policy_.version == 0 ? "" : EncodeRow(policy_), EncodeRow(*policy));
  policy_ = *policy;
  return {};
}

Status SpaceTable::SetDesiredConfig(std::string_view row) {
  std::optional<DesiredConfig> config = DecodeDesiredConfigRow(row);
  if (!config) return BadSpaceRow();
  if (config->generation <= desired_config_.generation && !QUORATE_BUG(spaces_follows_older_generation)) return {};
  config->closed = config->closed || desired_config_.closed;
  WriteRow(std::string(kDesiredConfigRowKey), desired_config_.generation == 0 ? "" : EncodeRow(desired_config_),
           EncodeRow(*config));
  desired_config_ = *std::move(config);
  return {};
}

void SpaceTable::WriteRow(std::string key, const std::string& before, std::string after) {
  if (before.empty()) {
    tables_.Insert(store::Table::kSpace, std::move(key), Bytes(std::move(after)));
  } else {
    tables_.Replace(store::Table::kSpace, std::move(key), before, Bytes(std::move(after)));
  }
  ++change_count_;
}

}  // namespace quorate::coord
