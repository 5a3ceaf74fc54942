#include "host/membership/present.h"

namespace quorate::members {
namespace {

// There may be hours of log to execute.
constexpr std::uint64_t kNever = ~std::uint64_t{0};

}  // namespace

CatchUpState::CatchUpState(replica::Group& group, std::function<void()> reached) : group_(group), reached_(std::move(reached)) {}

std::optional<CatchUpState::Met> CatchUpState::Leader() const {
  const consensus::Leadership leadership = group_.leadership();
  if (!leadership.leader) return std::nullopt;
  return Met(*leadership.leader, leadership.ballot);
}

bool CatchUpState::now() const {
  return passed_ && passed_ == Leader();
}

// What one barrier shows stays true under the next leader; but who was without one for a while has missed something.
void CatchUpState::Poll() {
  const std::optional<Met> leader = Leader();
  if (!leader) passed_.reset();
  if (!leader || asking_ || passed_ == leader) return;
  asking_ = true;
  group_.ReadBarrier(kNever, [this, leader, alive = std::weak_ptr<const bool>(alive_)](replica::Fate fate) {
    if (alive.expired()) return;
    asking_ = false;
    if (fate != replica::Fate::kApplied) return;  // a snapshot is being loaded: the next look asks again
    passed_ = leader;
    once_ = true;
    if (now()) reached_();
  });
}

}  // namespace quorate::members
