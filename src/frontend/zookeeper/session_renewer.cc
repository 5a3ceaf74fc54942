#include "frontend/zookeeper/session_renewer.h"

#include <algorithm>
#include <utility>

#include "base/time_units.h"

namespace quorate::frontend::zookeeper {
namespace {

constexpr std::uint64_t kBatchDelayNs = 20 * kMillisecond;
constexpr std::size_t kRenewalsMax = 5'000;  // Per command.

}  // namespace

void SessionRenewer::Add(std::uint64_t not_before_ns, const Renewal& renewal) {
  pending_.emplace(not_before_ns, renewal);
  ArmTimer();
}

void SessionRenewer::ArmTimer() {
  if (timer_ != 0 || pending_.empty()) return;
  timer_ = executor_.After(kBatchDelayNs, [this] {
    timer_ = 0;
    ProposeDue();
    ArmTimer();
  });
}

void SessionRenewer::ProposeDue() {
  const std::uint64_t now_ns = clock_.MonotonicNs();
  std::vector<Renewal> due;
  coord::RenewSessionsRequest renew;
  while (!pending_.empty() && pending_.begin()->first <= now_ns && due.size() < kRenewalsMax) {
    due.push_back(pending_.begin()->second);
    renew.ids.push_back(due.back().session);
    pending_.erase(pending_.begin());
  }
  if (due.empty()) return;
  coord::RequestContext context;
  context.deadline_ns = std::max(now_ns + kBatchDelayNs, std::ranges::min(due, {}, &Renewal::deadline_ns).deadline_ns);
  backend_.Propose(context, {{}, std::move(renew)},
                   lifetime_.Guard([this, now_ns, due = std::move(due)](const Result<coord::CommandOutcome>& outcome) {
                     if (!(outcome.ok() && outcome->status.ok())) return Retry(due);
                     for (const Renewal& renewal : due) on_renewed_(renewal.connection, now_ns);
                   }));
}

void SessionRenewer::Retry(const std::vector<Renewal>& failed) {
  const std::uint64_t now_ns = clock_.MonotonicNs();
  for (const Renewal& renewal : failed) {
    if (now_ns < renewal.deadline_ns) Add(now_ns, renewal);
  }
}

}  // namespace quorate::frontend::zookeeper
