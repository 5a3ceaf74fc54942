// ZnodeQuotas: ZooKeeper's quotas during one transaction. They are znodes: /zookeeper/quota/PATH/zookeeper_limits is
// written by clients, and zookeeper_stats beside it by the server, without a new version or an event.
//
// Owned by ZnodeTransaction. Thread rule: the tree's. As in ZooKeeper, the deepest quota over a path is the only one
// that counts it, and all operations of a multi are held against what was used before it.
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

  bool WouldExceed(std::string_view path, Usage delta) const;  // a hard limit
  void AddUsage(std::string_view path, Usage delta);
  void OnCreated(std::string_view path);  // a new zookeeper_stats is filled in
  void Commit();

 private:
  std::string FindQuotaPath(std::string_view path) const;  // the parent of its two znodes; empty: none
  void WriteStats(std::string_view quota, Usage usage);

  ZnodeTree& tree_;
  std::map<std::string, Usage, std::less<>> deltas_;  // by quota
};

}  // namespace quorate::coord
