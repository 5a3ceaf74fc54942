// IgnoredSetting describes a setting of etcd, ZooKeeper or Consul that has no effect in Quorate, although health,
// safety or access may depend on it. Such a setting never stops a start. It fails the dry run before a switch, and the
// doctor reports it, unless the operator has accepted it.
#pragma once

#include <string>
#include <vector>

namespace quorate::server {

inline constexpr char kAcceptIgnoredVariable[] = "QUORATE_ACCEPT_IGNORED";  // A comma-separated list of names.

struct IgnoredSetting {
  std::string name;         // As the operator wrote it.
  std::string consequence;  // What happens instead.
};

// Appends `setting` to `settings`, unless the variable names it.
void AddUnlessAccepted(IgnoredSetting setting, std::vector<IgnoredSetting>* settings);

// Returns the lines with which a dry run explains why `settings` fail it. The result is empty if there are none.
std::string DescribeForDryRun(const std::vector<IgnoredSetting>& settings);

}  // namespace quorate::server
