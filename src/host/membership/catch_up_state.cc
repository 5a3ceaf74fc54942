#include "host/membership/catch_up_state.h"

namespace quorate::members {
namespace {

// The barrier has no deadline, because applying the log may take hours.
constexpr std::uint64_t kNoDeadline = ~std::uint64_t{0};

}  // namespace

CatchUpState::CatchUpState(replica::Group& group, std::function<void()> on_caught_up)
    : group_(group), on_caught_up_(std::move(on_caught_up)) {}

std::optional<CatchUpState::LeaderTerm> CatchUpState::CurrentLeader() const {
  const consensus::Leadership leadership = group_.leadership();
  if (!leadership.leader) return std::nullopt;
  return LeaderTerm(*leadership.leader, leadership.ballot);
}

bool CatchUpState::caught_up() const {
  return barrier_leader_ && barrier_leader_ == CurrentLeader();
}

// Starts a read barrier unless one has passed under the current leader. Losing the leader invalidates the last barrier
// even if the same leader returns, because the member may have missed entries in between.
void CatchUpState::Poll() {
  const std::optional<LeaderTerm> leader = CurrentLeader();
  if (!leader) barrier_leader_.reset();
  if (!leader || barrier_in_flight_ || barrier_leader_ == leader) return;
  barrier_in_flight_ = true;
  group_.ReadBarrier(kNoDeadline, lifetime_.Guard([this, leader](replica::Fate fate) {
    barrier_in_flight_ = false;
    if (fate != replica::Fate::kApplied) return;  // For example, during a snapshot load. The next Poll retries.
    barrier_leader_ = leader;
    caught_up_once_ = true;
    if (caught_up()) on_caught_up_();
  }));
}

}  // namespace quorate::members
