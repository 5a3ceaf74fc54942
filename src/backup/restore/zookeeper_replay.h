// Loads the state of a ZooKeeper server into a temporary state machine, with the commands of an import.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "backup/restore/restore_source.h"
#include "backup/zookeeper/image.h"
#include "base/result.h"

namespace quorate::server {

struct ReplayedZooKeeper {
  SourceState state;                       // Its header has no position in a log.
  std::shared_ptr<ReplayMachine> machine;  // It holds the state.
};

// The state has the feature level `level`, and continues from `next_zxid`. Its tree is read back, and compared with
// `image`. Blocks. The caller keeps the directory `scratch` for as long as the state is in use, and then removes it.
Result<ReplayedZooKeeper> ReplayZooKeeperImage(const zookeeper_file::Image& image, Revision next_zxid,
                                               std::uint32_t level, const std::string& scratch);

}  // namespace quorate::server
