#include "frontend/consul/renewals.h"

#include <algorithm>
#include <utility>

#include "coord/consul/store.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::uint64_t kGatherNsForEach = 2'000'000, kGatherNsMax = 16'000'000;
constexpr std::uint64_t kMarginNs = 2 * kNsPerSecond;  // and an eighth of the TTL: cluster time is known late
constexpr std::uint64_t kShortTtlNs = kNsPerSecond;
constexpr std::size_t kGatheredBytesMax = 512 << 10;

}  // namespace

bool Renewals::Add(const Check& check, Done done) {
  const Timer* timer = group_.store().Find<Timer>(TimerOf(Timed::kCheck, KeyOf(check)));
  if (timer == nullptr || timer->due_ns < group_.feed.now_ns() + kMarginNs + check.definition.ttl_ns / 8 ||
      bytes_ >= kGatheredBytesMax)
    return false;
  bytes_ += renewals_.emplace_back(Op(Verb::kRenew, Check{check.node, check.id})).record.bytes.size();
  waiting_.push_back(std::move(done));
  if (!busy_) Send();
  return true;
}

// Apply passes over an expiry that is not due, so any member may propose one.
void Renewals::ExpireOnTime(const Check& check) {
  const Timer* timer = group_.store().Find<Timer>(TimerOf(Timed::kCheck, KeyOf(check)));
  if (timer == nullptr || check.definition.ttl_ns > kShortTtlNs) return;
  group_.After(check.definition.ttl_ns, [this, wound = *timer] {
    const Timer* now = group_.store().Find<Timer>(wound.name);
    if (now != nullptr && now->due_ns == wound.due_ns)
      group_.Write(CommandOf({Op(Verb::kExpire, wound)}), {}, 0, [](const Result<Outcome>&) {});
  });
}

// Gathering begins when two reports meet: a client that is alone never waits, and a few wait less than many.
void Renewals::Send() {
  busy_ = !waiting_.empty();
  if (!busy_) return;
  bytes_ = 0;
  auto on_written = [this, sent = std::exchange(waiting_, {})](const Result<Outcome>& outcome) {
    const std::uint64_t others = sent.size() + waiting_.size() - 1;
    group_.After(std::min(others * kGatherNsForEach, kGatherNsMax), [this] { Send(); });
    for (const Done& done : sent) done(outcome.status());
  };
  group_.Write(CommandOf(std::exchange(renewals_, {})), {}, 0, std::move(on_written));
}

}  // namespace quorate::frontend::consul
