// Functions that write a state in the format of etcd, ZooKeeper or Consul. Each creates StagingDirectory::kResult, and
// makes it durable. They stream the rows, and keep little of them in memory. The functions block.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "backup/restore/restore_source.h"
#include "export/export.h"
#include "export/staging_directory.h"

namespace quorate::cli {

struct WrittenExport {
  std::string contents;               // For example "12 znodes and 2 sessions".
  Revision continues_from = 0;        // The old server's next revision, zxid or index is higher.
  std::vector<std::string> dropped;   // What users wrote and the old server would lack. The operator must accept that.
  std::vector<std::string> left_out;  // What is short-lived, or remains available in another way.
  std::vector<std::string> needs;     // What the operator must do for the old server to keep the data.
};

// If `bump` is not 0, the revision is raised by that much, as in a restore.
Result<WrittenExport> WriteEtcdSnapshot(const server::SourceState& state, Revision bump, StagingDirectory& staging);
// Returns FAILED_PRECONDITION if a ZooKeeper with the settings `target` would not serve every znode.
Result<WrittenExport> WriteZooKeeperDirectory(const server::SourceState& state, Revision bump,
                                              const ZooKeeperTarget& target, StagingDirectory& staging);
Result<WrittenExport> WriteConsulSnapshot(const server::SourceState& state, Revision bump, StagingDirectory& staging);

// Returns "1 key" or "2 keys".
inline std::string CountOf(std::uint64_t count, const std::string& noun) {
  return std::to_string(count) + " " + noun + (count == 1 ? "" : "s");
}

}  // namespace quorate::cli
