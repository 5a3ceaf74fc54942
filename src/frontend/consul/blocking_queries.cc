#include "frontend/consul/blocking_queries.h"

#include <algorithm>
#include <utility>

#include "base/bug.h"
#include "base/time_units.h"

namespace quorate::frontend::consul {

void BlockingQueries::Add(Waiter* waiter, const Strings& topics, bool as_prefixes) {
  Remove(waiter);
  ++size_;
  waiter->is_prefix_ = as_prefixes;
  if (as_prefixes) last_topic_.clear();
  for (const std::string& topic : topics) {
    waiter->entries_.push_back((as_prefixes ? prefixes_ : exact_).emplace(topic, waiter));
    if (as_prefixes) ++prefix_lengths_[topic.size()];
  }
}

bool BlockingQueries::Remove(Waiter* waiter) {
  const bool waited = waiter->woken_ || !waiter->entries_.empty();
  if (waiter->woken_) woken_.erase(*std::exchange(waiter->woken_, std::nullopt));
  if (!waiter->entries_.empty()) --size_;
  for (const ByTopic::iterator entry : waiter->entries_) {
    if (waiter->is_prefix_ && --prefix_lengths_[entry->first.size()] == 0) prefix_lengths_.erase(entry->first.size());
    (waiter->is_prefix_ ? prefixes_ : exact_).erase(entry);
  }
  waiter->entries_.clear();
  return waited;
}

void BlockingQueries::OnChanged(const std::string& topic) {
  if (topic.empty() && !QUORATE_BUG(consul_blocked_query_not_woken)) return WakeAll();
  Wake(exact_, topic);
  if (prefixes_.empty()) return;
  // The topics of a command come sorted. Skipping the part that they share keeps the deletion of a tree linear.
  const auto shared = static_cast<std::size_t>(std::ranges::mismatch(topic, last_topic_).in1 - topic.begin());
  last_topic_ = topic;
  for (auto it = prefix_lengths_.upper_bound(shared); it != prefix_lengths_.end() && it->first <= topic.size();) {
    const std::size_t length = it->first;
    Wake(prefixes_, std::string_view(topic).substr(0, length));
    it = prefix_lengths_.upper_bound(length);
  }
}

void BlockingQueries::WakeAll() {
  for (ByTopic* waiters : {&exact_, &prefixes_}) {
    while (!waiters->empty()) Wake(waiters->begin()->second);
  }
}

void BlockingQueries::Wake(ByTopic& waiters, std::string_view topic) {
  for (auto it = waiters.find(topic); it != waiters.end(); it = waiters.find(topic)) Wake(it->second);
}

void BlockingQueries::Wake(Waiter* waiter) {
  Remove(waiter);
  waiter->woken_ = woken_.insert(woken_.end(), waiter);
  if (!std::exchange(run_scheduled_, true)) group_.After(0, [this] { RunWokenWaiters(); });
}

void BlockingQueries::RunWokenWaiters() {
  constexpr std::uint64_t kTimeSliceNs = 2 * kMillisecond;
  const std::uint64_t end_ns = group_.clock.MonotonicNs() + kTimeSliceNs;
  while (!woken_.empty()) {
    Waiter* waiter = woken_.front();
    Remove(waiter);
    waiter->OnWoken();
    if (group_.clock.MonotonicNs() > end_ns) return group_.After(0, [this] { RunWokenWaiters(); });
  }
  run_scheduled_ = false;
}

}  // namespace quorate::frontend::consul
