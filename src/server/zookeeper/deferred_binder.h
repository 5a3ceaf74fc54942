// Opening: when the addresses of ZooKeeper's port are bound. At once; or, with awaitImport, when an import has ended
// and the server that had the address has let go of it (docs/guide/from-zookeeper.md).
//
// Owned by Port. Thread rule: the home reactor's thread.
#pragma once

#include <functional>
#include <vector>

#include "base/result.h"
#include "coord/znode/feed.h"
#include "env/executor.h"

namespace quorate::server::zookeeper {

class DeferredBinder {
 public:
  DeferredBinder(bool awaits_import, const coord::ZnodeFeed& feed, env::Executor& executor);
  DeferredBinder(const DeferredBinder&) = delete;
  DeferredBinder& operator=(const DeferredBinder&) = delete;
  ~DeferredBinder();

  // Calls `bind` now and returns what it says; with awaitImport in due time, until it succeeds.
  Status Add(std::function<Status()> bind);

 private:
  struct PendingBind {
    std::function<Status()> bind;
    bool warned = false;
  };

  bool imported() const;
  void ScheduleRetry();
  void TryBindAll();

  const bool awaits_import_;
  const coord::ZnodeFeed& feed_;
  env::Executor& executor_;
  std::vector<PendingBind> unbound_;
  env::TimerId timer_ = {};  // set while any is unbound
};

}  // namespace quorate::server::zookeeper
