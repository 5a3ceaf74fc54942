// Mailbox: tasks from one reactor to another. They stay with the sender until its turn ends and then cross together:
// one lock and at most one wake-up, however many they are.
//
// Used by the parts of EdgeBackend, and by server/reactors. Thread rule: the sender's thread; tasks run, and are
// destroyed, on the receiver's. Neither executor runs any more once the mailbox is gone.
// Invariant: tasks run in the order in which they were added. How many may wait is the senders' care (crossing.h,
// watches.h).
#pragma once

#include <cstdint>
#include <functional>
#include <mutex>
#include <vector>

#include "env/executor.h"

namespace quorate::edge {

class Mailbox {
 public:
  using Task = std::function<void()>;

  // `before_sending` is called whenever tasks are about to cross.
  Mailbox(env::Executor& sender, env::Executor& receiver, Task before_sending);

  void Add(Task task);
  void Send();  // now, not at the turn's end
  // Changes when a task is added or sent: while it stays, the last task is the last, and still the sender's to change.
  std::uint64_t mark() const { return mark_; }

 private:
  static constexpr std::size_t kCacheLine = 64;

  void Receive();

  env::Executor& sender_;
  env::Executor& receiver_;
  const Task before_sending_;
  std::vector<Task> gathered_;
  std::uint64_t mark_ = 0;
  alignas(kCacheLine) std::mutex mutex_;
  std::vector<Task> crossing_;  // under the lock; unless it is empty, the receiver was told
  std::vector<Task> running_;   // the receiver's
};

}  // namespace quorate::edge
