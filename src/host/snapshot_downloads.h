// SnapshotDownloads: a member's state as clients save it, in our format or as etcd's database. So many at once: each
// pins an image of the keyspace, with what of it was not yet durable when it was opened.
//
// Asked by GroupBackend. Thread rule: the group's executor thread.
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

  Result<std::unique_ptr<coord::SnapshotDownload>> Open(coord::SnapshotFormat format);

 private:
  const replica::SnapshotMaker maker_;
  const replica::Group& group_;
  coord::Machine& machine_;
  env::Executor& executor_;
  const env::Clock& clock_;
  const OpenEtcdFile open_etcd_file_;
  std::uint64_t next_id_ = 0;
  const std::shared_ptr<const bool> slot_;  // its holders besides this one are those that are being read
};

}  // namespace quorate::host
