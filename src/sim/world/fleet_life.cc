#include "sim/world/fleet_life.h"

#include <algorithm>
#include <utility>

#include "replica/snapshot_directory.h"
#include "sim/checkers/space_monitors.h"
#include "sim/world/observed_machine.h"
#include "worker/edge_backend.h"

namespace quorate::sim {

SpaceRuntime::SpaceRuntime(const Parts& parts, const host::HostOptions& like, const StorageOptions& storage,
                     store::MemoryEngineHooks hooks)
    : parts_(parts),
      store_(parts.storages, parts.node.executor, std::move(hooks)),
      manager_(Options(like, storage), parts.node, store_, parts.random, parts.first_group) {
  manager_.replicas().Observe(this);
  std::vector<env::Executor*> reactors(parts.reactors);
  for (env::Executor*& reactor : reactors) reactor = &reactors_.emplace_back(parts.node.executor, parts.random.Next());
  backends_.SetWorkers(std::move(reactors));
}

fleet::SpaceManagerOptions SpaceRuntime::Options(const host::HostOptions& like, const StorageOptions& storage) {
  constexpr std::uint64_t kBatchesOfBacklog = 4;
  fleet::SpaceManagerOptions options = fleet::OptionsForSpaces(like);
  options.host.group.core.alpha = 16;  // each change of Paxos's members fills so many slots
  options.machine.buffer.batch_bytes = storage.machine.buffer.batch_bytes;
  options.machine.buffer.batch_records = storage.machine.buffer.batch_records;
  options.backlog_bytes = kBatchesOfBacklog * storage.machine.buffer.batch_bytes;
  options.cache_bytes = storage.machine.memory_bytes;
  options.has_reactors = parts_.reactors != 0;
  options.offload = {.node_load = 0, .space_load = 4, .share_percent = 100, .rest_ticks = 1};  // clients are few here
  options.observe = [this](const fleet::ReplicaSpec& spec, coord::Machine& machine) {
    Monitor& monitor = parts_.monitor.spaces().Of(spec.group);
    const store::MemoryStorage& rows = parts_.storages[spec.group];
    if (open_ && machine.applied()) monitor.Report("placement", "a new copy finds the rows of a former one");
    monitor.OnState(spec.self, machine, *rows.image());
    return ObserveMachine(spec.self, machine, monitor, parts_.scheduler, rows);
  };
  return options;
}

Status SpaceRuntime::Open(bool whole) {
  RETURN_IF_ERROR(manager_.replicas().Open());
  open_ = true;
  for (const auto& [group, replica] : manager_.replicas().all()) {
    if (whole) CheckNothingReleasedTooEarly(*replica);
  }
  return manager_.replicas().broken().empty() ? Status() : manager_.replicas().broken().begin()->second.why;
}

void SpaceRuntime::CheckNothingReleasedTooEarly(const fleet::Replica& local_replica) const {
  const GroupId group = local_replica.spec().group;
  if (local_replica.host().group().status().log_first.Prev() <= local_replica.host().machine().applied()) return;
  if (!replica::ListSnapshots(parts_.node.disk, group).empty() ||
      !parts_.node.disk.List(replica::kSnapshotDirectory).ok())
    return;
  parts_.monitor.spaces().Of(group).Report("recovery", "a copy has released more of its log than its rows hold");
}

void SpaceRuntime::OnReplicaStarted(fleet::Replica& replica) {
  parts_.monitor.spaces().Of(replica.spec().group).OnRecovered(replica.spec().self, replica.host().group().core());
}

void SpaceRuntime::OnApplied(fleet::Replica& replica) {
  parts_.monitor.spaces().OnLoaded(replica.spec().group, replica.spec().self);
}

coord::Backend& SpaceRuntime::backend(GroupId space) {
  BackendEntry& entry = backend_entries_[space];
  if (entry.space == nullptr) {
    const fleet::Backends::Handle access = backends_.Reach(space);
    entry.space = access.backend;
    if (access.hub != nullptr)
      entry.via_worker = std::make_unique<edge::WorkerBackend>(*access.hub, access.fast_path, parts_.node.executor, nullptr);
  }
  return entry.via_worker != nullptr ? *entry.via_worker : *entry.space;
}

bool SpaceRuntime::installing() {
  if (parts_.node.log.groups().size() > manager_.replicas().all().size()) return true;  // one that ends may be
  return std::ranges::any_of(manager_.replicas().all(), [](const auto& one) {
    return one.second->HostOfAHaltedNode().group().status().installing;
  });
}

void SpaceRuntime::CheckInvariants() {
  for (const auto& [group, local_replica] : manager_.replicas().all()) {
    const replica::Group& replica = local_replica->HostOfAHaltedNode().group();
    if (replica.status().asleep) continue;
    replica.core().CheckInvariants();
    if (replica.messages_dropped() == 0) continue;
    parts_.monitor.spaces().Of(group).Report("invariant", "a copy was sent what no member sends");
  }
}

}  // namespace quorate::sim
