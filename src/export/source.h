// ExportSource provides the state of one space, from a running cluster, a backup or stopped data directories. It also
// knows whether that state has every acknowledged write. The functions block. Not thread-safe.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "backup/restore/restore_source.h"
#include "export/staging_directory.h"
#include "store/engine.h"
#include "toolkit/connection.h"

namespace quorate::cli {

struct ExportSource {
  std::shared_ptr<const void> resources;  // What `state` reads from. Declared first, so that it is destroyed last.
  server::SourceState state;
  std::string doubt;  // Why the state may lack acknowledged writes. Empty if it has them all.
  // Set for a running cluster. Returns DATA_LOSS if clients have changed the table since `state` was taken.
  std::function<Status(store::Table table)> confirm_unchanged;
};

// `space` is empty for `default`. The sources keep their temporary files in `staging`, which must outlive them.
Result<ExportSource> OpenCluster(const ConnectionArguments& connection, StagingDirectory& staging);
Result<ExportSource> OpenBackup(const std::string& file_or_folder, const std::string& space, StagingDirectory& staging);
Result<ExportSource> OpenDataDirectories(const std::vector<std::string>& directories, const std::string& space,
                                         StagingDirectory& staging);

using RowVisitor = std::function<Status(const replica::SnapshotRow&)>;
// Visits the rows of `state` in order. The second form visits those of one table. Both return CANCELLED after Ctrl-C.
Status ForEachRow(const server::SourceState& state, const RowVisitor& visit);
Status ForEachRow(const server::SourceState& state, store::Table table, const RowVisitor& visit);

inline bool IsInTable(const replica::SnapshotRow& row, store::Table table) {
  return row.table == static_cast<std::uint8_t>(table);
}

}  // namespace quorate::cli
