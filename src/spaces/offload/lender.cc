#include "spaces/offload/lender.h"

#include <algorithm>
#include <utility>

#include "base/probe.h"
#include "spaces/txn/resolver.h"

namespace quorate::fleet::remote {
namespace {

constexpr std::uint64_t kSchedulerTicksPerSecond = 1'000'000'000 / kTickNs;
constexpr std::uint64_t kRateTicks = 4;  // of which the rate is the moving average

}  // namespace

std::uint64_t SpaceScheduler::Rate::Measure(std::uint64_t requests) {
  const std::uint64_t before = std::exchange(seen, requests);
  sum = sum * (kRateTicks - 1) / kRateTicks + (requests - std::min(before, requests)) * kSchedulerTicksPerSecond;
  return sum / kRateTicks;
}

void SpaceScheduler::UseReactors(std::vector<env::Executor*> reactors) {
  ReclaimAll();
  for (auto& [group, state] : states_) state.assignment.reactor = 0;
  reactors_ = std::move(reactors);
}

void SpaceScheduler::ReclaimAll() {
  for (auto& [group, state] : states_) {
    if (state.offloaded_to != 0) state.space->strand().Reclaim();
  }
}

void SpaceScheduler::Notice(Replica& replica) {
  if (!lends()) return;
  if (states_.empty()) first_group_ = {RequestsOf(context_.space_context.first_group)};
  const auto [state, fresh] = states_.try_emplace(replica.spec().group);
  if (fresh) state->second.rate = {replica.requests()};
  state->second.noticed = true;
}

void SpaceScheduler::Tick() {
  if (states_.empty()) return;
  std::vector<SpaceAssignment*> assignments;
  for (auto& [group, state] : states_) {
    Measure(group, state);
    if (state.space != nullptr) assignments.push_back(&state.assignment);
  }
  const OffloadOptions& options = context_.space_context.options.offload;
  Place(assignments, first_group_.Measure(RequestsOf(context_.space_context.first_group)), reactors_.size(), options);
  if (++ticks_ % kRateTicks == 0) Even(assignments, reactors_.size(), options);
  for (auto at = states_.begin(); at != states_.end();) {
    auto& [group, state] = *at;
    if (state.space != nullptr) ApplyAssignment(group, state);
    const bool over = !std::exchange(state.noticed, false) && state.assignment.load == 0 && state.space == nullptr;
    at = over ? states_.erase(at) : std::next(at);
  }
}

void SpaceScheduler::Measure(GroupId group, SpaceState& state) {
  if (state.offloaded_to != 0 && !state.space->strand().offloaded()) {
    OnReturned(group, state);
    state.rest_ticks = context_.space_context.options.offload.rest_ticks;
  }
  const Replica* replica = context_.replicas.Find(group);
  state.assignment.load = replica == nullptr ? 0 : state.rate.Measure(replica->requests());
  if (state.space == nullptr && state.assignment.load >= context_.space_context.options.offload.space_load) {
    state.space = &open_(group);
    state.backend_ref = state.space->NewReference();
  }
  if (state.space != nullptr) state.assignment.client_reactor = state.space->hub().client_reactor;
}

// Its connections stay where they are while it is only needed at home.
void SpaceScheduler::ApplyAssignment(GroupId group, SpaceState& state) {
  SpaceBackend& space = *state.space;
  const std::size_t reactor = state.assignment.reactor;
  if (space.hub().reactor != reactor) space.hub().reactor = reactor;
  if (state.offloaded_to != 0 && state.offloaded_to != reactor) {
    space.strand().Reclaim();
    OnReturned(group, state);
  }
  // A reactor that is held up for a whole tick, by a storm of handshakes say, would soon cost its spaces their leaders.
  if (state.visited) {
    QUORATE_PROBE(fleet_recalled_from_a_reactor_that_is_held_up);
    return space.strand().Reclaim();
  }
  if (state.offloaded_to != 0) return Visit(group, state);
  if (space.strand().TakeWasPinned()) state.rest_ticks = context_.space_context.options.offload.rest_ticks;
  if (state.rest_ticks > 0) {
    --state.rest_ticks;
  } else if (reactor != 0 && !space.strand().pinned() && context_.space_context.IsTableReplayed() && IsSteady(space)) {
    space.server().replica()->Offload(*reactors_[reactor - 1], [&space] { space.OnApplied(); });
    state.offloaded_to = reactor;
    ++offload_count_;
  } else if (reactor == 0 && state.assignment.load < context_.space_context.options.offload.space_load) {
    state.space = nullptr;
    state.backend_ref = nullptr;
  }
}

// Home's observers have missed what it applied.
void SpaceScheduler::OnReturned(GroupId group, SpaceState& state) {
  state.offloaded_to = 0;
  if (Replica* replica = context_.replicas.Find(group)) context_.replicas.NotifyApplied(*replica);
}

// In the place of its tick at home. It may have been recalled when this runs, and its copy may have ended.
void SpaceScheduler::Visit(GroupId group, SpaceState& state) {
  state.visited = true;
  state.space->strand().executor().Post([this, group, &state, &space = *state.space] {
    std::optional<Replica::Figures> figures;
    if (space.strand().offloaded()) {
      space.Tick();
      if (IsSteady(space)) figures = space.server().replica()->CollectStats();
    }
    space.strand().RunOnMain([this, group, &state, figures = std::move(figures)] {
      state.visited = false;
      if (!state.space->strand().offloaded()) return;
      figures ? context_.replicas.OnReport(group, *figures) : state.space->strand().Reclaim();
    });
  });
}

bool SpaceScheduler::IsSteady(SpaceBackend& space) const {
  const Replica* replica = space.route().here();
  return replica != nullptr && space.route().steady() && !space.server().hungry() && replica->IsSteady() &&
         !across::NeedsResolver(replica->host(), context_.space_context.node.clock);
}

OffloadCounts SpaceScheduler::counts() const {
  OffloadCounts counts{std::vector<std::size_t>(reactors_.size()), offload_count_};
  for (const auto& [group, state] : states_) {
    if (state.offloaded_to != 0 && state.space->strand().offloaded()) ++counts.on_reactors[state.offloaded_to - 1];
  }
  return counts;
}

}  // namespace quorate::fleet::remote
