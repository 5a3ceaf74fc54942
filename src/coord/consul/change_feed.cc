#include "coord/consul/change_feed.h"

#include "coord/consul/operations.h"
#include "coord/consul/store.h"
#include "coord/state.h"

namespace quorate::coord::consul {
namespace {

constexpr std::size_t kExpiryBatchBytesMax = 16 << 10;

}  // namespace

const Store& ChangeFeed::store() const {
  return *state_->consul;
}

std::uint64_t ChangeFeed::now_ns() const {
  return state_->cluster_time.known();
}

std::uint32_t ChangeFeed::feature_level() const {
  return state_->level.now();
}

std::uint64_t ChangeFeed::bytes() const {
  std::uint64_t bytes = store().bytes();
  if (store().count<Timer>() == 0 || feature_level() < kStagedRestoreLevel) return bytes;
  // The parts of a restore will replace the state, so the quota need not hold both.
  for (const Note& part : store().All<Note>(kStagedNotePrefix)) bytes -= part.text.size();
  return bytes;
}

std::optional<std::uint64_t> ChangeFeed::NextDeadline() const {
  if (store().count<Timer>() == 0) return std::nullopt;
  return (*store().Lookup<Timer>(By::kOrder).begin()).due_ns;
}

void ChangeFeed::CollectDueCommands(std::uint64_t now_ns, std::vector<Command>* due) const {
  if (store().count<Timer>() == 0) return;
  Operations expiries;
  std::size_t bytes = 0;
  for (const Timer& timer : store().Lookup<Timer>(By::kOrder)) {
    if (timer.due_ns > now_ns || bytes > kExpiryBatchBytesMax) break;
    bytes += expiries.emplace_back(Op(Verb::kExpire, timer)).record.bytes.size();
  }
  if (!expiries.empty()) due->push_back({Envelope{}, EncodeOperations(expiries)});
}

void ChangeFeed::NotifyListeners() {
  for (const std::string& topic : state_->consul->TakeChangedTopics()) {
    for (ChangeListener* listener : listeners_) listener->OnChanged(topic);
  }
}

void ChangeFeed::ResetState(const State& state) {
  state_ = &state;
  for (ChangeListener* listener : listeners_) listener->OnChanged("");
}

}  // namespace quorate::coord::consul
