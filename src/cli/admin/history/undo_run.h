// Runs one `quorate undo`: it finds the source of the old state, prints the plan, makes the writes, and checks the
// result against the journal. It blocks.
#pragma once

#include <cstdint>
#include <optional>

#include "base/result.h"
#include "cli/common/data_port.h"
#include "client/etcd_client.h"
#include "undo/backup_source.h"

namespace quorate::cli {

struct UndoArguments : DataPortArguments {
  undo::BackupRequest source;
  std::optional<std::int64_t> until_ns;
  std::optional<std::uint64_t> history_id;  // The history that the revisions belong to.
  bool yes = false, list = false, diff = false;
  bool same_cluster = false;  // The operator vouches for the source.
};

Status RunUndo(UndoArguments arguments, client::EtcdClient& client);

}  // namespace quorate::cli
