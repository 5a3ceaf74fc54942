// Home: a group as all its edges know it: the backend, the thread that it lives in, and its newest ClusterView.
//
// Made by server/reactors, one for all edges. Thread rule: the group's thread, but for Refresh.
// Invariant: whoever owns it publishes after applying and before answering, and mailboxes do before they send. So no
// edge sees an older view than a client was told of, by whichever reactor: "users are asked for" holds at once for all.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>

#include "coord/backend.h"
#include "env/executor.h"

namespace quorate::edge {

class Home {
 public:
  struct View {
    coord::ClusterView cluster;
    std::uint64_t version = 0;
  };

  Home(coord::Backend& backend, env::Executor& executor) : backend_(backend), executor_(executor) { Publish(); }

  coord::Backend& backend() const { return backend_; }
  env::Executor& executor() const { return executor_; }

  void Publish() {
    const coord::ClusterView now = backend_.cluster();
    const std::lock_guard lock(mutex_);
    view_ = now;
    ++version_;
  }
  // From any thread. No lock is taken while the copy is the newest.
  void Refresh(View* copy) const {
    if (copy->version == version_) return;
    const std::lock_guard lock(mutex_);
    *copy = {view_, version_};
  }

 private:
  coord::Backend& backend_;
  env::Executor& executor_;
  mutable std::mutex mutex_;
  coord::ClusterView view_;
  std::atomic<std::uint64_t> version_ = 0;
};

}  // namespace quorate::edge
