// Checks that a source is an earlier state of the space that an undo writes to, where no history id can show that.
//
// The cluster id in the backup does not prove it. Clusters with equal settings have equal ids, and so do all lone
// servers, and a cluster that was started again on empty disks. So the backup is also compared with the space's past.
// This finds contradictions, but cannot tell apart two clusters that had the same addresses and revision at the same
// time.
#pragma once

#include <optional>

#include "base/ids.h"
#include "base/result.h"
#include "client/etcd_client.h"
#include "undo/backup_source.h"

namespace quorate::cli::undo {

// `current` is the space's revision, if the caller may read it. A check that needs a missing permission is skipped.
// The function blocks.
Status CheckBackupIsOfSpace(const BackupSource& backup, std::optional<Revision> current, client::EtcdClient& client);

}  // namespace quorate::cli::undo
