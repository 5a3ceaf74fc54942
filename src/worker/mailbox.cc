#include "worker/mailbox.h"

#include <iterator>
#include <utility>

namespace quorate::edge {
namespace {

constexpr std::size_t kRetainedCapacity = 4'096;  // the room that a burst took beyond this is given back

}  // namespace

Mailbox::Mailbox(env::Executor& sender, env::Executor& receiver, Task before_sending)
    : sender_(sender), receiver_(receiver), before_sending_(std::move(before_sending)) {}

void Mailbox::Add(Task task, std::span<const std::byte> data) {
  if (gathered_.empty()) sender_.Post([this] { Send(); });
  gathered_.push_back({std::move(task), data});
  ++mark_;
}

void Mailbox::Send() {
  if (gathered_.empty()) return;
  before_sending_();
  ++mark_;
  {
    const std::lock_guard lock(mutex_);
    if (!sent_.empty()) {
      sent_.insert(sent_.end(), std::move_iterator(gathered_.begin()), std::move_iterator(gathered_.end()));
      return gathered_.clear();
    }
    sent_.swap(gathered_);
  }
  receiver_.Post([this] { Receive(); });
}

void Mailbox::Receive() {
  {
    const std::lock_guard lock(mutex_);
    running_.swap(sent_);
  }
  for (auto letter = running_.begin(); letter != running_.end(); ++letter) {
    if (const auto next = letter + 1; next != running_.end()) {
      for (std::size_t at = 0; at < next->data.size(); at += kCacheLine) __builtin_prefetch(&next->data[at], 1);
    }
    std::exchange(letter->task, nullptr)();
  }
  running_.clear();
  if (running_.capacity() > kRetainedCapacity) running_.shrink_to_fit();
}

}  // namespace quorate::edge
