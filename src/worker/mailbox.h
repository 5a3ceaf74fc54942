// Mailbox passes tasks from one thread to another in batches. It collects the tasks of one event loop iteration and
// then sends them together, with one lock acquisition and at most one wakeup. Tasks run in the order in which they were
// added. The queue is unbounded, so senders must apply backpressure (send_window.h, watch_feed.h).
//
// Call its methods on the sender's thread. Tasks run and are destroyed on the receiver's thread. When the mailbox is
// destroyed, neither executor may still run one of its tasks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <mutex>
#include <span>
#include <vector>

#include "env/executor.h"

namespace quorate::worker {

class Mailbox {
 public:
  using Task = std::function<void()>;

  // `before_sending` runs on the sender's thread just before each batch is sent.
  Mailbox(env::Executor& sender, env::Executor& receiver, Task before_sending);

  // `data` is memory that the task will use. The receiver prefetches it while the previous task runs.
  void Add(Task task, std::span<const std::byte> data = {});
  void Send();  // Sends the current batch immediately.
  // Changes whenever a task is added or a batch is sent. While it is unchanged, the most recent task is still last and
  // unsent, so the sender may modify that task's data.
  std::uint64_t version() const { return version_; }

 private:
  static constexpr std::size_t kCacheLine = 64;

  struct Item {
    Task task;
    std::span<const std::byte> data;
  };

  void Receive();

  env::Executor& sender_;
  env::Executor& receiver_;
  const Task before_sending_;
  std::vector<Item> batch_;
  std::uint64_t version_ = 0;
  alignas(kCacheLine) std::mutex mutex_;
  std::vector<Item> sent_;     // Guarded by mutex_. If it is not empty, Receive has been posted.
  std::vector<Item> running_;  // Used by the receiver only.
};

}  // namespace quorate::worker
