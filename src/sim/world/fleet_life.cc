#include "sim/world/fleet_life.h"

#include <algorithm>
#include <utility>

#include "replica/snapshot_directory.h"
#include "sim/checkers/space_monitors.h"
#include "sim/world/observed_machine.h"
#include "worker/edge_backend.h"

namespace quorate::sim {

FleetLife::FleetLife(const Parts& parts, const host::HostOptions& like, const StorageOptions& storage,
                     store::MemoryEngineHooks hooks)
    : parts_(parts),
      store_(parts.storages, parts.node.executor, std::move(hooks)),
      fleet_(Options(like, storage), parts.node, store_, parts.random, parts.first_group) {
  fleet_.copies().Observe(this);
  std::vector<env::Executor*> reactors(parts.reactors);
  for (env::Executor*& reactor : reactors) reactor = &reactors_.emplace_back(parts.node.executor, parts.random.Next());
  backends_.LendTo(std::move(reactors));
}

fleet::FleetOptions FleetLife::Options(const host::HostOptions& like, const StorageOptions& storage) {
  constexpr std::uint64_t kBatchesOfBacklog = 4;
  fleet::FleetOptions options = fleet::OptionsForSpaces(like);
  options.host.group.core.alpha = 16;  // each change of Paxos's members fills so many slots
  options.machine.buffer.batch_bytes = storage.machine.buffer.batch_bytes;
  options.machine.buffer.batch_records = storage.machine.buffer.batch_records;
  options.backlog_bytes = kBatchesOfBacklog * storage.machine.buffer.batch_bytes;
  options.cache_bytes = storage.machine.memory_bytes;
  options.has_reactors = parts_.reactors != 0;
  options.lending = {.node_load = 0, .space_load = 4, .share_percent = 100, .rest_ticks = 1};  // clients are few here
  options.observe = [this](const fleet::CopySpec& spec, coord::Machine& machine) {
    Monitor& monitor = parts_.monitor.spaces().Of(spec.group);
    const store::MemoryStorage& rows = parts_.storages[spec.group];
    if (open_ && machine.applied()) monitor.Report("placement", "a new copy finds the rows of a former one");
    monitor.OnState(spec.self, machine, *rows.image());
    return ObserveMachine(spec.self, machine, monitor, parts_.scheduler, rows);
  };
  return options;
}

Status FleetLife::Open(bool whole) {
  RETURN_IF_ERROR(fleet_.copies().Open());
  open_ = true;
  for (const auto& [group, copy] : fleet_.copies().all()) {
    if (whole) CheckNothingReleasedTooEarly(*copy);
  }
  return fleet_.copies().broken().empty() ? Status() : fleet_.copies().broken().begin()->second.why;
}

void FleetLife::CheckNothingReleasedTooEarly(const fleet::Copy& copy) const {
  const GroupId group = copy.spec().group;
  if (copy.host().group().status().log_first.Prev() <= copy.host().machine().applied()) return;
  if (!replica::ListSnapshots(parts_.node.disk, group).empty() ||
      !parts_.node.disk.List(replica::kSnapshotDirectory).ok())
    return;
  parts_.monitor.spaces().Of(group).Report("recovery", "a copy has released more of its log than its rows hold");
}

void FleetLife::OnCopyBegun(fleet::Copy& copy) {
  parts_.monitor.spaces().Of(copy.spec().group).OnRecovered(copy.spec().self, copy.host().group().core());
}

void FleetLife::OnApplied(fleet::Copy& copy) {
  parts_.monitor.spaces().OnLoaded(copy.spec().group, copy.spec().self);
}

coord::Backend& FleetLife::backend(GroupId space) {
  Asked& asked = asked_[space];
  if (asked.space == nullptr) {
    const fleet::Backends::Way way = backends_.Reach(space);
    asked.space = way.backend;
    if (way.home != nullptr)
      asked.across = std::make_unique<edge::EdgeBackend>(*way.home, way.shortcuts, parts_.node.executor, nullptr);
  }
  return asked.across != nullptr ? *asked.across : *asked.space;
}

bool FleetLife::installing() {
  if (parts_.node.log.groups().size() > fleet_.copies().all().size()) return true;  // one that ends may be
  return std::ranges::any_of(fleet_.copies().all(), [](const auto& one) {
    return one.second->HostOfAHaltedNode().group().status().installing;
  });
}

void FleetLife::CheckInvariants() {
  for (const auto& [group, copy] : fleet_.copies().all()) {
    const replica::Group& replica = copy->HostOfAHaltedNode().group();
    if (replica.status().asleep) continue;
    replica.core().CheckInvariants();
    if (replica.messages_dropped() == 0) continue;
    parts_.monitor.spaces().Of(group).Report("invariant", "a copy was sent what no member sends");
  }
}

}  // namespace quorate::sim
