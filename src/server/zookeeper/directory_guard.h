// DirectoryGuard locks ZooKeeper out of the directories that a zoo.cfg names (node/process/lock_out.h). It runs on the
// main thread.
//
// Until the client port is bound, ZooKeeper may still be the server of this host. A folder with data is also left
// alone until an import has committed, and while a process writes to it.
#pragma once

#include <string>
#include <vector>

#include "env/scoped_timer.h"
#include "server/zookeeper/deferred_binder.h"

namespace quorate::server::zookeeper {

class DirectoryGuard {
 public:
  DirectoryGuard(const DeferredBinder& binder, env::Executor& executor) : binder_(binder), timer_(executor) {}

  // Call it after all ports were added to the binder.
  void Start(std::vector<std::string> directories, std::string member_directory);

 private:
  void Poll();
  bool TryLockOut(const std::string& directory);  // Returns false if it is too early.

  const DeferredBinder& binder_;
  std::vector<std::string> pending_;
  std::string member_directory_;
  bool has_failed_ = false;
  env::ScopedTimer timer_;
};

}  // namespace quorate::server::zookeeper
