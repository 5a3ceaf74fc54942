// SnapshotDownloads opens the snapshots that clients download, in Quorate's format or as an etcd database file. It
// limits the number of concurrent downloads, because each one pins an image of the keyspace, including the data that
// was not yet flushed when it was opened.
//
// Runs on the main thread for the system group, and on the space's strand for any other group.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "base/result.h"
#include "coord/backend.h"
#include "env/clock.h"
#include "env/executor.h"
#include "host/options.h"
#include "replica/group.h"
#include "replica/member_snapshots.h"

namespace quorate::host {

class SnapshotDownloads {
 public:
  SnapshotDownloads(replica::SnapshotMaker maker, const replica::Group& group, coord::Machine& machine,
                    env::Executor& executor, const env::Clock& clock, OpenEtcdFile open_etcd_file);

  // Fails with kResourceExhausted if eight downloads are open. Fails with kUnavailable while this replica is installing
  // a snapshot. Unless the state `is_current`, the snapshot gets the time of its last write instead of the present
  // time. Backups are ordered by that time, so it cannot displace one that has later writes.
  Result<std::unique_ptr<coord::SnapshotDownload>> Open(coord::SnapshotFormat format, bool is_current);

 private:
  const replica::SnapshotMaker maker_;
  const replica::Group& group_;
  coord::Machine& machine_;
  env::Executor& executor_;
  const env::Clock& clock_;
  const OpenEtcdFile open_etcd_file_;
  std::uint64_t next_id_ = 0;
  const std::shared_ptr<const bool> slot_;  // Each open download holds a reference, so use_count() counts them.
};

}  // namespace quorate::host
