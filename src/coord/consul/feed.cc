#include "coord/consul/feed.h"

#include "coord/consul/operations.h"
#include "coord/consul/store.h"
#include "coord/state.h"

namespace quorate::coord::consul {
namespace {

constexpr std::size_t kTimerBytesAtOnce = 16 << 10;

}  // namespace

const Store& Feed::store() const {
  return *state_->consul;
}

std::uint64_t Feed::now_ns() const {
  return state_->cluster_time.known();
}

std::uint32_t Feed::feature_level() const {
  return state_->level.now();
}

std::uint64_t Feed::bytes() const {
  return store().bytes();
}

std::optional<std::uint64_t> Feed::NextDue() const {
  if (store().count<Timer>() == 0) return std::nullopt;
  return (*store().Linked<Timer>(By::kOrder).begin()).due_ns;
}

void Feed::AddDue(std::uint64_t now_ns, std::vector<Command>* due) const {
  if (store().count<Timer>() == 0) return;
  Operations expiries;
  std::size_t bytes = 0;
  for (const Timer& timer : store().Linked<Timer>(By::kOrder)) {
    if (timer.due_ns > now_ns || bytes > kTimerBytesAtOnce) break;
    bytes += expiries.emplace_back(Op(Verb::kExpire, timer)).record.bytes.size();
  }
  if (!expiries.empty()) due->push_back({Envelope{}, CommandOf(expiries)});
}

void Feed::NotifyListeners() {
  for (const std::string& topic : state_->consul->TakeChangedTopics()) {
    for (Listener* listener : listeners_) listener->OnChanged(topic);
  }
}

void Feed::Rebase(const State& state) {
  state_ = &state;
  for (Listener* listener : listeners_) listener->OnChanged("");
}

}  // namespace quorate::coord::consul
