// ZooKeeperRequirements finds out whether ZooKeeper can serve an exported tree, and which settings it needs for that.
// Not thread-safe.
//
// A setting cannot be stored in a snapshot. So if ZooKeeper's default would stop the server or delete znodes, the
// export fails until the operator has declared the setting.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "coord/znode/rows.h"
#include "export/export.h"

namespace quorate::cli {

class ZooKeeperRequirements {
 public:
  explicit ZooKeeperRequirements(const ZooKeeperTarget& target) : target_(target) {}

  void AddAcl(const coord::Acl& acl);
  void AddZnode(std::string_view path, const coord::Znode& node);

  // Returns one sentence for each setting that must differ from ZooKeeper's default. Fails with FAILED_PRECONDITION if
  // the target lacks such a setting, or if no setting lets ZooKeeper load the tree.
  Result<std::vector<std::string>> Check() const;

 private:
  // Records that ZooKeeper must read `bytes` at once for `what`, which belongs to the znode `path`.
  void NeedBuffer(std::uint64_t bytes, std::string_view what, std::string_view path);

  const ZooKeeperTarget target_;
  std::uint64_t buffer_bytes_ = 0;
  std::string buffer_reason_;
  std::map<std::int64_t, std::uint64_t> ephemeral_path_bytes_;  // By session.
  std::uint64_t ttl_znodes_ = 0;
  std::string unloadable_;  // Describes the first znode that stops every ZooKeeper.
};

}  // namespace quorate::cli
