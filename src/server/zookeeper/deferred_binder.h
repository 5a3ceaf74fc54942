// DeferredBinder decides when the ZooKeeper ports are bound. Normally that happens immediately. With awaitImport, it
// waits until an import has finished, and then retries until the old ZooKeeper server has released the address
// (docs/guide/from-zookeeper.md). It runs on the main thread.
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

  // Without awaitImport, calls `bind` and returns its result. With awaitImport, returns OK, and calls `bind` after the
  // import until it succeeds.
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
  env::TimerId timer_ = {};  // Armed while unbound_ is not empty.
};

}  // namespace quorate::server::zookeeper
