#include "host/membership/catch_up_state.h"

namespace quorate::members {
namespace {

// There may be hours of log to execute.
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

// What one barrier shows stays true under the next leader; but who was without one for a while has missed something.
void CatchUpState::Poll() {
  const std::optional<LeaderTerm> leader = CurrentLeader();
  if (!leader) barrier_leader_.reset();
  if (!leader || barrier_in_flight_ || barrier_leader_ == leader) return;
  barrier_in_flight_ = true;
  group_.ReadBarrier(kNoDeadline, [this, leader, alive = std::weak_ptr<const bool>(alive_)](replica::Fate fate) {
    if (alive.expired()) return;
    barrier_in_flight_ = false;
    if (fate != replica::Fate::kApplied) return;  // a snapshot is being loaded: the next look asks again
    barrier_leader_ = leader;
    caught_up_once_ = true;
    if (caught_up()) on_caught_up_();
  });
}

}  // namespace quorate::members
