#include "frontend/consul/renewal_batcher.h"

#include <algorithm>
#include <utility>

#include "base/time_units.h"
#include "coord/consul/acl_condition.h"
#include "coord/consul/store.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::uint64_t kBatchDelayPerRenewalNs = 2 * kMillisecond, kBatchDelayNsMax = 16 * kMillisecond;
// Add also allows an eighth of the TTL, because local cluster time lags.
constexpr std::uint64_t kMarginNs = 2 * kSecond;
constexpr std::uint64_t kShortTtlNs = kSecond;
constexpr std::size_t kBatchBytesMax = 512 << 10;

}  // namespace

bool RenewalBatcher::Add(const Check& check, Done done, bool with_acl_condition) {
  const Timer* timer = group_.store().Find<Timer>(TimerName(TimerKind::kCheck, KeyOf(check)));
  if (timer == nullptr || timer->due_ns < group_.feed.now_ns() + kMarginNs + check.definition.ttl_ns / 8 ||
      bytes_ >= kBatchBytesMax)
    return false;
  Operations renewal{Op(Verb::kRenew, Check{check.node, check.id})};
  if (with_acl_condition) AppendAclCondition(group_.store(), &renewal);
  for (Operation& operation : renewal) bytes_ += renewals_.emplace_back(std::move(operation)).record.bytes.size();
  callbacks_.push_back(std::move(done));
  if (!flush_scheduled_) Flush();
  return true;
}

// An expiry that is not yet due has no effect when it is applied, so any member may propose one.
void RenewalBatcher::ScheduleExpiry(const Check& check) {
  const Timer* timer = group_.store().Find<Timer>(TimerName(TimerKind::kCheck, KeyOf(check)));
  if (timer == nullptr || check.definition.ttl_ns > kShortTtlNs) return;
  group_.After(check.definition.ttl_ns, [this, scheduled = *timer] {
    const Timer* current = group_.store().Find<Timer>(scheduled.name);
    if (current != nullptr && current->due_ns == scheduled.due_ns)
      group_.Write(EncodeOperations({Op(Verb::kExpire, scheduled)}), {}, 0, [](const Result<Outcome>&) {});
  });
}

// The delay before the next batch grows with the number of concurrent renewals, so a single client never waits.
void RenewalBatcher::Flush() {
  flush_scheduled_ = !callbacks_.empty();
  if (!flush_scheduled_) return;
  bytes_ = 0;
  auto on_written = [this, sent = std::exchange(callbacks_, {})](const Result<Outcome>& outcome) {
    const std::uint64_t concurrent = sent.size() + callbacks_.size() - 1;
    group_.After(std::min(concurrent * kBatchDelayPerRenewalNs, kBatchDelayNsMax), [this] { Flush(); });
    for (const Done& done : sent) done(outcome.status());
  };
  group_.Write(EncodeOperations(std::exchange(renewals_, {})), {}, 0, std::move(on_written));
}

}  // namespace quorate::frontend::consul
