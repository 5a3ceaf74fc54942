// ZnodeQuotas checks and updates ZooKeeper's quotas during one ZnodeTransaction. A quota is stored in two znodes under
// /zookeeper/quota/PATH. Clients write zookeeper_limits. The server writes zookeeper_stats, without a new version or a
// watch event.
//
// As in ZooKeeper, only the deepest quota above a path counts that path, and each operation of a multi is checked
// against the usage before the multi. The class runs on the space's strand.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "coord/znode/tree.h"

namespace quorate::coord {

class ZnodeQuotas {
 public:
  using Usage = ZnodeTree::Usage;

  explicit ZnodeQuotas(ZnodeTree& tree) : tree_(tree) {}

  bool WouldExceed(std::string_view path, Usage delta) const;  // Checks only the hard limits.
  void AddUsage(std::string_view path, Usage delta);
  void OnCreated(std::string_view path);  // Initializes `path` if it is a new zookeeper_stats znode.
  void Commit();                          // Adds the accumulated usage to the zookeeper_stats znodes.

 private:
  // Returns the parent of the two znodes of the quota that counts `path`, or "" if there is no such quota.
  std::string FindQuotaPath(std::string_view path) const;
  void WriteStats(std::string_view quota, Usage usage);

  ZnodeTree& tree_;
  std::map<std::string, Usage, std::less<>> deltas_;  // Keyed by quota path.
};

}  // namespace quorate::coord
