// SpaceTable is the in-memory view of Table::kSpace. In the system group it holds all spaces and the placement policy.
// In any other group it holds that space's DesiredConfig. It runs on the space's strand.
//
// Invariants:
// 1. A space or policy row is replaced only by its next version, so every writer has seen the row that it replaces.
// 2. No two spaces have the same name or the same port.
// 3. The generation of the DesiredConfig never decreases, and a closed space stays closed.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "base/result.h"
#include "coord/space/types.h"

namespace quorate::coord {

class Tables;

class SpaceTable {
 public:
  explicit SpaceTable(Tables& tables);  // Loads Table::kSpace.

  // These apply the commands of coord/space/commands.h. The first three return errors::VersionConflict() if the version
  // does not match. Put also fails if the name or a port is in use, or if there would be more than kSpacesMax spaces.
  Status Put(std::string_view row);
  Status Erase(GroupId group, std::uint64_t version);
  Status SetPolicy(std::string_view row);
  Status SetDesiredConfig(std::string_view row);

  const std::map<GroupId, Space>& all() const { return spaces_; }
  const Space* Find(GroupId group) const;
  const Space* FindByName(std::string_view name) const;
  const PlacementPolicy& policy() const { return policy_; }
  const DesiredConfig& desired_config() const { return desired_config_; }

  std::uint64_t change_count() const { return change_count_; }  // Increases whenever the table may have changed.
  // Keeps change_count() increasing when this table replaces `previous` after a snapshot is installed.
  void ContinueChangeCount(const SpaceTable& previous) { change_count_ = previous.change_count_ + 1; }

 private:
  bool Load(std::string_view key, std::string_view row);
  void Index(const Space& space);
  void Unindex(const Space& space);
  Status CheckNameAndPortsUnused(const Space& space) const;
  void WriteRow(std::string key, const std::string& before, std::string after);  // An empty `before` inserts the row.

  Tables& tables_;
  std::map<GroupId, Space> spaces_;
  std::map<std::string, GroupId, std::less<>> names_;
  std::map<std::uint32_t, GroupId> ports_;
  PlacementPolicy policy_;
  DesiredConfig desired_config_;
  std::uint64_t change_count_ = 1;
};

}  // namespace quorate::coord
