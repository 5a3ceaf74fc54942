#include "frontend/zookeeper/renewals.h"

#include <algorithm>
#include <utility>

namespace quorate::frontend::zookeeper {
namespace {

constexpr std::uint64_t kGatherNs = 20'000'000;
constexpr std::size_t kRenewalsMax = 5'000;  // in one command

}  // namespace

void Renewals::Add(std::uint64_t not_before_ns, const Wanted& wanted) {
  waiting_.emplace(not_before_ns, wanted);
  Arm();
}

void Renewals::Arm() {
  if (timer_ != 0 || waiting_.empty()) return;
  timer_ = executor_.After(kGatherNs, [this] {
    timer_ = 0;
    ProposeDue();
    Arm();
  });
}

void Renewals::ProposeDue() {
  const std::uint64_t now_ns = clock_.MonotonicNs();
  std::vector<Wanted> due;
  coord::RenewSessionsRequest renew;
  while (!waiting_.empty() && waiting_.begin()->first <= now_ns && due.size() < kRenewalsMax) {
    due.push_back(waiting_.begin()->second);
    renew.ids.push_back(due.back().session);
    waiting_.erase(waiting_.begin());
  }
  if (due.empty()) return;
  coord::RequestContext context;
  context.deadline_ns = std::max(now_ns + kGatherNs, std::ranges::min(due, {}, &Wanted::by_ns).by_ns);
  backend_.Propose(
      context, {{}, std::move(renew)},
      [this, due = std::move(due), alive = std::weak_ptr(alive_)](const Result<coord::CommandOutcome>& outcome) {
        if (!alive.expired() && !(outcome.ok() && outcome->status.ok())) Retry(due);
      });
}

void Renewals::Retry(const std::vector<Wanted>& failed) {
  const std::uint64_t now_ns = clock_.MonotonicNs();
  for (const Wanted& wanted : failed) now_ns < wanted.by_ns ? Add(now_ns, wanted) : give_up_(wanted.connection);
}

}  // namespace quorate::frontend::zookeeper
