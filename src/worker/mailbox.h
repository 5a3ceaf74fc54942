// Mailbox: tasks from one reactor to another. They stay with the sender until its turn ends and then cross together:
// one lock and at most one wake-up, however many they are.
//
// Used by the parts of EdgeBackend, and by server/reactors. Thread rule: the sender's thread; tasks run, and are
// destroyed, on the receiver's. Neither executor has a task of it left when the mailbox goes.
// Invariant: tasks run in the order in which they were added. How many may wait is the senders' care (window.h,
// watches.h).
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

  // `before_sending` is called whenever tasks are about to cross.
  Mailbox(env::Executor& sender, env::Executor& receiver, Task before_sending);

  // `data`: what the task will work on. It lies in the sender's cache, and is fetched while the task before runs.
  void Add(Task task, std::span<const std::byte> data = {});
  void Send();  // now, not at the turn's end
  // Changes when a task is added or sent: while it stays, the last task is the last, and still the sender's to change.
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
  std::vector<Item> sent_;     // under the lock; unless it is empty, the receiver was told
  std::vector<Item> running_;  // the receiver's
};

}  // namespace quorate::worker
