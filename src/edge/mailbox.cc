#include "edge/mailbox.h"

#include <iterator>
#include <utility>

namespace quorate::edge {
namespace {

constexpr std::size_t kTasksKept = 4'096;  // the room that a burst took beyond this is given back

}  // namespace

Mailbox::Mailbox(env::Executor& sender, env::Executor& receiver, Task before_sending)
    : sender_(sender), receiver_(receiver), before_sending_(std::move(before_sending)) {}

void Mailbox::Add(Task task) {
  if (gathered_.empty()) sender_.Post([this] { Send(); });
  gathered_.push_back(std::move(task));
  ++mark_;
}

void Mailbox::Send() {
  if (gathered_.empty()) return;
  before_sending_();
  ++mark_;
  {
    const std::lock_guard lock(mutex_);
    if (!crossing_.empty()) {
      crossing_.insert(crossing_.end(), std::move_iterator(gathered_.begin()), std::move_iterator(gathered_.end()));
      return gathered_.clear();
    }
    crossing_.swap(gathered_);
  }
  receiver_.Post([this] { Receive(); });
}

void Mailbox::Receive() {
  {
    const std::lock_guard lock(mutex_);
    running_.swap(crossing_);
  }
  for (Task& task : running_) std::exchange(task, nullptr)();
  running_.clear();
  if (running_.capacity() > kTasksKept) running_.shrink_to_fit();
}

}  // namespace quorate::edge
