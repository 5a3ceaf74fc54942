#include "worker/mailbox.h"

#include <iterator>
#include <utility>

namespace quorate::worker {
namespace {

constexpr std::size_t kRetainedCapacity = 4'096;  // Capacity above this is freed after a burst.

}  // namespace

Mailbox::Mailbox(env::Executor& sender, env::Executor& receiver, Task before_sending)
    : sender_(sender), receiver_(receiver), before_sending_(std::move(before_sending)) {}

void Mailbox::Add(Task task, std::span<const std::byte> data) {
  if (batch_.empty()) sender_.Post([this] { Send(); });
  batch_.push_back({std::move(task), data});
  ++version_;
}

void Mailbox::Send() {
  if (batch_.empty()) return;
  before_sending_();
  ++version_;
  {
    const std::lock_guard lock(mutex_);
    if (!sent_.empty()) {
      sent_.insert(sent_.end(), std::move_iterator(batch_.begin()), std::move_iterator(batch_.end()));
      return batch_.clear();
    }
    sent_.swap(batch_);
  }
  receiver_.Post([this] { Receive(); });
}

void Mailbox::Receive() {
  {
    const std::lock_guard lock(mutex_);
    running_.swap(sent_);
  }
  for (auto item = running_.begin(); item != running_.end(); ++item) {
    if (const auto next = item + 1; next != running_.end()) {
      for (std::size_t offset = 0; offset < next->data.size(); offset += kCacheLine)
        __builtin_prefetch(&next->data[offset], 1);
    }
    std::exchange(item->task, nullptr)();
  }
  running_.clear();
  if (running_.capacity() > kRetainedCapacity) running_.shrink_to_fit();
}

}  // namespace quorate::worker
