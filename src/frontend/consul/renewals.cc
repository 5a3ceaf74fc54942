#include "frontend/consul/renewals.h"

#include <utility>

#include "coord/consul/store.h"
#include "frontend/consul/texts.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::uint64_t kGatherNs = 8'000'000;
constexpr std::uint64_t kMarginNs = 2 * kNsPerSecond;  // and an eighth of the TTL: cluster time is known late
constexpr std::size_t kGatheredBytesMax = 512 << 10;

}  // namespace

bool Renewals::Add(const Check& check, Done done) {
  const Timer* timer = group_.store().Find<Timer>(TimerOf(Timed::kCheck, KeyOf(check)));
  if (timer == nullptr || timer->due_ns < group_.feed.now_ns() + kMarginNs + check.definition.ttl_ns / 8 ||
      bytes_ >= kGatheredBytesMax)
    return false;
  // With its status, so that it holds even if the check expires meanwhile.
  reports_.push_back(
      Op(Verb::kReport, Check{.node = check.node, .id = check.id, .status = check.status, .output = check.output}));
  waiting_.push_back(std::move(done));
  bytes_ += Pack(check).bytes.size();
  if (!busy_) Send();
  return true;
}

// Gathering begins when two reports meet: a client that is alone never waits.
void Renewals::Send() {
  busy_ = !waiting_.empty();
  if (!busy_) return;
  bytes_ = 0;
  auto answer = [this, sent = std::exchange(waiting_, {})](const Result<Outcome>& outcome) {
    group_.After(sent.size() + waiting_.size() > 1 ? kGatherNs : 0, [this] { Send(); });
    const bool failed = outcome.ok() && !outcome->failures.empty();
    for (const Done& done : sent) done(failed ? Error(outcome->failures[0].text) : outcome.status());
  };
  group_.Write(CommandOf(std::exchange(reports_, {})), {}, 0, std::move(answer));
}

}  // namespace quorate::frontend::consul
