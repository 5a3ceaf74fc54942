// DeferredBinder decides when the ZooKeeper ports are bound. Normally that happens immediately. With awaitImport, it
// waits until an import has finished, and then retries until the old ZooKeeper server has released the address
// (docs/guide/from-zookeeper.md). It runs on the main thread.
//
// A deferred bind happens while the node takes part in consensus, so the host name is looked up on another thread. Each
// attempt looks it up again, because the operator may move the name to this node during the migration.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <string>

#include "base/result.h"
#include "coord/znode/feed.h"
#include "env/executor.h"
#include "net/resolver.h"

namespace quorate::server::zookeeper {

class DeferredBinder {
 public:
  // Receives the host to bind, or the error of its lookup.
  using Bind = std::function<Status(const Result<env::ListenHost>& host)>;

  DeferredBinder(bool awaits_import, const coord::ZnodeFeed& feed, env::Executor& executor);
  DeferredBinder(const DeferredBinder&) = delete;
  DeferredBinder& operator=(const DeferredBinder&) = delete;
  ~DeferredBinder() { Stop(); }

  // Without awaitImport, calls `bind` and returns its result. With awaitImport, returns OK, and calls `bind` after the
  // import until it succeeds.
  Status Add(const std::string& host, Bind bind);
  // Abandons the ports that are not bound yet.
  void Stop();

  bool imported() const;
  bool all_bound() const { return unbound_.empty() && !stopped_; }

 private:
  struct PendingBind {
    std::string host;
    Bind bind;
    bool warned = false;
    bool bound = false;
    std::shared_ptr<net::Resolver::Done> lookup = nullptr;  // Set while the host name is being looked up.
  };

  void ScheduleRetry();
  void TryBindAll();
  static void TryBind(PendingBind& pending, const Result<env::ListenHost>& host);

  const bool awaits_import_;
  bool stopped_ = false;
  const coord::ZnodeFeed& feed_;
  env::Executor& executor_;
  net::Resolver resolver_{executor_};
  std::list<PendingBind> unbound_;
  env::TimerId timer_ = {};  // Armed while unbound_ is not empty.
};

}  // namespace quorate::server::zookeeper
