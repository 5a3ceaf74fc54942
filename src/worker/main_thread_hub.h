// MainThreadHub is what all worker threads share of one group: its backend, its executor, and its latest ClusterView.
//
// The owner calls Publish after applying entries and before replying, and ThreadBridge calls it before it sends a batch
// to a worker. So no thread sees an older view than a client has already seen through any other thread. For example,
// enabling authentication takes effect on all threads at once.
//
// Runs on the group's executor. Refresh and the two atomic members may be used from any thread.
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
  // Updates `cached` to the latest view. Takes no lock if `cached` is already current.
  void Refresh(View* cached) const {
    if (cached->version == version_) return;
    const std::lock_guard lock(mutex_);
    *cached = {view_, version_};
  }

  // The thread that should serve the group's connections, and the thread of a recent client. 0 is the main thread.
  std::atomic<std::size_t> preferred_reactor = 0, client_reactor = 0;

 private:
  coord::Backend& backend_;
  env::Executor& executor_;
  mutable std::mutex mutex_;
  coord::ClusterView view_;
  std::atomic<std::uint64_t> version_ = 0;
};

}  // namespace quorate::worker
