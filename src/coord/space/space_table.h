// SpaceTable: the view of table kSpace. In group 1 it has the fleet's spaces and policy, in a space that one's charter.
//
// Owned by State; read by fleet/. Thread rule: the owner's thread.
//
// Invariants:
//  1. A row is replaced by its next version only: whoever changes it has seen what it replaces.
//  2. No two spaces have one name, or one port.
//  3. A charter's generation never falls, and what is closed stays so.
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
  explicit SpaceTable(Tables& tables);  // reads kSpace

  Status Put(std::string_view row);
  Status Erase(GroupId group, std::uint64_t version);
  Status SetPolicy(std::string_view row);
  Status SetDesiredConfig(std::string_view row);

  const std::map<GroupId, Space>& all() const { return spaces_; }
  const Space* Find(GroupId group) const;
  const Space* FindByName(std::string_view name) const;
  const PlacementPolicy& policy() const { return policy_; }
  const DesiredConfig& desired_config() const { return desired_config_; }

  std::uint64_t change_count() const { return change_count_; }  // rises when anything here may have changed
  void ContinueChangeCount(const SpaceTable& previous) { change_count_ = previous.change_count_ + 1; }

 private:
  bool Load(std::string_view key, std::string_view row);
  void Index(const Space& space);
  void Unindex(const Space& space);
  Status CheckNameAndPortsUnused(const Space& space) const;
  void WriteRow(std::string key, const std::string& before, std::string after);  // `before` empty: there was none

  Tables& tables_;
  std::map<GroupId, Space> spaces_;
  std::map<std::string, GroupId, std::less<>> names_;
  std::map<std::uint32_t, GroupId> ports_;
  PlacementPolicy policy_;
  DesiredConfig desired_config_;
  std::uint64_t change_count_ = 1;
};

}  // namespace quorate::coord
