#include "spaces/offload/space_scheduler.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/probe.h"
#include "base/time_units.h"
#include "spaces/txn/intent_resolver.h"

namespace quorate::spaces::forwarding {
namespace {

constexpr std::uint64_t kSchedulerTicksPerSecond = kSecond / kTickNs;
constexpr std::uint64_t kRateTicks = 4;  // The window of the moving average.

}  // namespace

std::uint64_t SpaceScheduler::RateMeter::Update(std::uint64_t requests) {
  const std::uint64_t before = std::exchange(last_count, requests);
  sum = sum * (kRateTicks - 1) / kRateTicks + (requests - std::min(before, requests)) * kSchedulerTicksPerSecond;
  return sum / kRateTicks;
}

void SpaceScheduler::SetWorkers(std::vector<env::Executor*> reactors) {
  CHECK(reactors.empty() || context_.space_context.options.has_workers);
  ReclaimAll();
  for (auto& [group, state] : states_) state.assignment.reactor = 0;
  reactors_ = std::move(reactors);
}

void SpaceScheduler::ReclaimAll() {
  for (auto& [group, state] : states_) {
    if (state.offloaded_to != 0) state.space->strand().Reclaim();
  }
}

void SpaceScheduler::Track(Replica& replica) {
  if (!has_workers()) return;
  if (states_.empty()) system_group_rate_ = {RequestCount(context_.space_context.system_group)};
  const auto [state, inserted] = states_.try_emplace(replica.spec().group);
  if (inserted) state->second.rate = {replica.requests()};
  state->second.recently_active = true;
}

void SpaceScheduler::Tick() {
  if (states_.empty()) return;
  std::vector<SpaceAssignment*> assignments;
  for (auto& [group, state] : states_) {
    MeasureLoad(group, state);
    if (state.space != nullptr) assignments.push_back(&state.assignment);
  }
  const OffloadOptions& options = context_.space_context.options.offload;
  AssignReactors(assignments, system_group_rate_.Update(RequestCount(context_.space_context.system_group)),
                 reactors_.size(), options);
  if (++ticks_ % kRateTicks == 0) RebalanceReactors(assignments, reactors_.size(), options);
  for (auto it = states_.begin(); it != states_.end();) {
    auto& [group, state] = *it;
    if (state.space != nullptr) ApplyAssignment(group, state);
    const bool unused =
        !std::exchange(state.recently_active, false) && state.assignment.load == 0 && state.space == nullptr;
    it = unused ? states_.erase(it) : std::next(it);
  }
}

void SpaceScheduler::MeasureLoad(GroupId group, SpaceState& state) {
  if (state.offloaded_to != 0 && !state.space->strand().offloaded()) {
    OnReclaimed(group, state);
    state.cooldown_ticks = context_.space_context.options.offload.cooldown_ticks;
  }
  const Replica* replica = context_.replicas.Find(group);
  state.assignment.load = replica == nullptr ? 0 : state.rate.Update(replica->requests());
  if (state.space == nullptr && state.assignment.load >= context_.space_context.options.offload.space_load_min) {
    state.space = &open_backend_(group);
    state.backend_ref = state.space->NewReference();
  }
  if (state.space != nullptr) state.assignment.client_reactor = state.space->hub().client_reactor;
}

// preferred_reactor follows the assignment and not the strand, so connections stay put during a temporary reclaim.
void SpaceScheduler::ApplyAssignment(GroupId group, SpaceState& state) {
  SpaceBackend& space = *state.space;
  const std::size_t reactor = state.assignment.reactor;
  if (space.hub().preferred_reactor != reactor) space.hub().preferred_reactor = reactor;
  if (state.offloaded_to != 0 && state.offloaded_to != reactor) {
    space.strand().Reclaim();
    OnReclaimed(group, state);
  }
  // A worker thread that stalls for a whole tick, e.g. on a burst of handshakes, would soon cause elections.
  if (state.tick_in_flight) {
    QUORATE_PROBE(spaces_reclaimed_from_a_stalled_worker);
    return space.strand().Reclaim();
  }
  if (state.offloaded_to != 0) return TickOnWorker(group, state);
  if (space.strand().TakeWasPinned()) state.cooldown_ticks = context_.space_context.options.offload.cooldown_ticks;
  if (state.cooldown_ticks > 0) {
    --state.cooldown_ticks;
  } else if (reactor != 0 && !space.strand().pinned() && context_.space_context.IsTableReplayed() && IsSteady(space)) {
    space.server().replica()->Offload(*reactors_[reactor - 1], [&space] { space.OnApplied(); });
    state.offloaded_to = reactor;
    ++offload_count_;
  } else if (reactor == 0 && state.assignment.load < context_.space_context.options.offload.space_load_min) {
    state.space = nullptr;
    state.backend_ref = nullptr;
  }
}

// The observers on the main thread have missed the entries that the space applied while it was offloaded.
void SpaceScheduler::OnReclaimed(GroupId group, SpaceState& state) {
  state.offloaded_to = 0;
  if (Replica* replica = context_.replicas.Find(group)) context_.replicas.NotifyApplied(*replica);
}

// Replaces the space's tick on the main thread. By the time the task runs, the space may have been reclaimed and its
// replica may have stopped.
void SpaceScheduler::TickOnWorker(GroupId group, SpaceState& state) {
  CHECK(state.offloaded_to != 0 && !state.tick_in_flight);
  state.tick_in_flight = true;
  state.space->strand().executor().Post([this, group, &state, &space = *state.space] {
    std::optional<Replica::Stats> stats;
    if (space.strand().offloaded()) {
      space.Tick();
      if (IsSteady(space)) stats = space.server().replica()->CollectStats();
    }
    space.strand().RunOnMain([this, group, &state, stats = std::move(stats)] {
      state.tick_in_flight = false;
      if (!state.space->strand().offloaded()) return;
      stats ? context_.replicas.OnReport(group, *stats) : state.space->strand().Reclaim();
    });
  });
}

bool SpaceScheduler::IsSteady(SpaceBackend& space) const {
  const Replica* replica = space.route().local_replica();
  return replica != nullptr && space.route().steady() && !space.server().waiting_for_quota() && replica->IsSteady() &&
         !cross_space::NeedsResolver(replica->host(), context_.space_context.node.clock);
}

OffloadCounts SpaceScheduler::counts() const {
  OffloadCounts counts{std::vector<std::size_t>(reactors_.size()), offload_count_};
  for (const auto& [group, state] : states_) {
    if (state.offloaded_to != 0 && state.space->strand().offloaded())
      ++counts.spaces_per_reactor[state.offloaded_to - 1];
  }
  return counts;
}

}  // namespace quorate::spaces::forwarding
