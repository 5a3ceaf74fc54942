// Home: a group as all its edges know it: the backend, the executor that it lives on, and its newest ClusterView.
//
// Made by server/reactors and by the backends of spaces, one for all edges. Thread rule: the group's executor, but for
// Refresh and the numbers of reactors.
// Invariant: whoever owns it publishes after applying and before answering, and mailboxes do before they send. So no
// edge sees an older view than a client was told of, by whichever reactor: "users are asked for" holds at once for all.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <mutex>

#include "coord/backend.h"
#include "env/executor.h"

namespace quorate::worker {

class MainThreadHub {
 public:
  struct View {
    coord::ClusterView cluster;
    std::uint64_t version = 0;
  };

  MainThreadHub(coord::Backend& backend, env::Executor& executor) : backend_(backend), executor_(executor) {
    Publish();
  }

  coord::Backend& backend() const { return backend_; }
  env::Executor& executor() const { return executor_; }

  void Publish() {
    const coord::ClusterView current = backend_.cluster();
    const std::lock_guard lock(mutex_);
    view_ = current;
    ++version_;
  }
  // From any thread. No lock is taken while the copy is the newest.
  void Refresh(View* cached) const {
    if (cached->version == version_) return;
    const std::lock_guard lock(mutex_);
    *cached = {view_, version_};
  }

  // By their numbers, 0 for the home thread: where the group's connections are best, and where one was lately.
  std::atomic<std::size_t> preferred_reactor = 0, client_reactor = 0;

 private:
  coord::Backend& backend_;
  env::Executor& executor_;
  mutable std::mutex mutex_;
  coord::ClusterView view_;
  std::atomic<std::uint64_t> version_ = 0;
};

}  // namespace quorate::worker
