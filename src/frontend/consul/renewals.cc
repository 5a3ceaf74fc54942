#include "frontend/consul/renewals.h"

#include "coord/consul/store.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::uint64_t kGatherNs = 100'000'000;
constexpr std::uint64_t kMarginNs = 2 * kNsPerSecond;  // and an eighth of the TTL: cluster time is known late
constexpr std::size_t kGatheredMax = 4'096;

}  // namespace

bool Renewals::Add(const Check& check) {
  const Timer* timer = group_.store().Find<Timer>(TimerOf(Timed::kCheck, KeyOf(check)));
  if (timer == nullptr || timer->due_ns < group_.feed.now_ns() + kMarginNs + check.definition.ttl_ns / 8 ||
      waiting_.size() >= kGatheredMax)
    return false;
  waiting_.emplace(check.node, check.id);
  SendSoon();
  return true;
}

void Renewals::SendSoon() {
  if (!waiting_.empty() && !std::exchange(busy_, true)) group_.After(kGatherNs, [this] { Send(); });
}

void Renewals::Send() {
  Operations renewals;
  for (const auto& [node, id] : waiting_) renewals.push_back(Op(Verb::kRenew, Check{node, id}));
  group_.Write(CommandOf(renewals), {}, 0, [this, sent = std::exchange(waiting_, {})](const Result<Outcome>& outcome) {
    if (!outcome.ok()) waiting_.insert(sent.begin(), sent.end());
    busy_ = false;
    SendSoon();
  });
}

}  // namespace quorate::frontend::consul
