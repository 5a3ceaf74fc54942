#include "frontend/consul/waits.h"

#include <algorithm>
#include <utility>

#include "base/bug.h"

namespace quorate::frontend::consul {

void Waits::Add(Waiter* waiter, const Texts& topics, bool as_prefixes) {
  Remove(waiter);
  ++size_;
  waiter->of_prefix_ = as_prefixes;
  if (as_prefixes) last_topic_.clear();
  for (const std::string& topic : topics) {
    waiter->places_.push_back((as_prefixes ? prefixes_ : exact_).emplace(topic, waiter));
    if (as_prefixes) ++prefix_lengths_[topic.size()];
  }
}

bool Waits::Remove(Waiter* waiter) {
  const bool waited = waiter->woken_ || !waiter->places_.empty();
  if (waiter->woken_) woken_.erase(*std::exchange(waiter->woken_, std::nullopt));
  if (!waiter->places_.empty()) --size_;
  for (const ByTopic::iterator place : waiter->places_) {
    if (waiter->of_prefix_ && --prefix_lengths_[place->first.size()] == 0) prefix_lengths_.erase(place->first.size());
    (waiter->of_prefix_ ? prefixes_ : exact_).erase(place);
  }
  waiter->places_.clear();
  return waited;
}

void Waits::OnChanged(const std::string& topic) {
  if (topic.empty() && !QUORATE_BUG(consul_blocked_query_not_woken)) return WakeAll();
  Wake(exact_, topic);
  if (prefixes_.empty()) return;
  // The topics of a command come sorted. Skipping the part that they share keeps the deletion of a tree linear.
  const auto shared = static_cast<std::size_t>(std::ranges::mismatch(topic, last_topic_).in1 - topic.begin());
  last_topic_ = topic;
  for (auto at = prefix_lengths_.upper_bound(shared); at != prefix_lengths_.end() && at->first <= topic.size();) {
    const std::size_t length = at->first;
    Wake(prefixes_, std::string_view(topic).substr(0, length));
    at = prefix_lengths_.upper_bound(length);
  }
}

void Waits::WakeAll() {
  for (ByTopic* all : {&exact_, &prefixes_}) {
    while (!all->empty()) Wake(all->begin()->second);
  }
}

void Waits::Wake(ByTopic& among, std::string_view topic) {
  for (auto at = among.find(topic); at != among.end(); at = among.find(topic)) Wake(at->second);
}

void Waits::Wake(Waiter* waiter) {
  Remove(waiter);
  waiter->woken_ = woken_.insert(woken_.end(), waiter);
  if (!std::exchange(telling_, true)) group_.After(0, [this] { RunWokenWaiters(); });
}

void Waits::RunWokenWaiters() {
  constexpr std::uint64_t kTurnNs = 2'000'000;
  const std::uint64_t end_ns = group_.clock.MonotonicNs() + kTurnNs;
  while (!woken_.empty()) {
    Waiter* waiter = woken_.front();
    Remove(waiter);
    waiter->OnWoken();
    if (group_.clock.MonotonicNs() > end_ns) return group_.After(0, [this] { RunWokenWaiters(); });
  }
  telling_ = false;
}

}  // namespace quorate::frontend::consul
