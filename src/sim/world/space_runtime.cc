#include "sim/world/space_runtime.h"

#include <algorithm>
#include <utility>

#include "replica/snapshot_directory.h"
#include "sim/checkers/space_monitors.h"
#include "sim/world/observed_machine.h"
#include "worker/worker_backend.h"

namespace quorate::sim {

SpaceRuntime::SpaceRuntime(const Context& context, const host::HostOptions& system_options,
                           const StorageOptions& storage, store::MemoryEngineHooks hooks)
    : context_(context),
      store_(context.storages, context.node.executor, std::move(hooks)),
      manager_(MakeOptions(system_options, storage), context.node, store_, context.random, context.system_group) {
  manager_.replicas().AddObserver(this);
  std::vector<env::Executor*> reactors(context.reactors);
  for (env::Executor*& reactor : reactors)
    reactor = &reactors_.emplace_back(context.node.executor, context.random.Next());
  backends_.SetWorkers(std::move(reactors));
}

spaces::SpaceManagerOptions SpaceRuntime::MakeOptions(const host::HostOptions& system_options,
                                                      const StorageOptions& storage) {
  constexpr std::uint64_t kBacklogBatches = 4;
  spaces::SpaceManagerOptions options = spaces::OptionsForSpaces(system_options);
  options.host.group.core.alpha = 16;  // Each Paxos membership change fills this many slots.
  options.machine.buffer.batch_bytes = storage.machine.buffer.batch_bytes;
  options.machine.buffer.batch_records = storage.machine.buffer.batch_records;
  options.backlog_bytes = kBacklogBatches * storage.machine.buffer.batch_bytes;
  options.cache_bytes = storage.machine.memory_bytes;
  options.has_workers = context_.reactors != 0;
  options.probe_bytes = storage.segment_bytes;
  options.recovery_doublings_max = 2;  // A run waits only 20 s for every member to serve again.
  // The thresholds are low because simulated clients produce little load.
  options.offload = {.node_load_min = 0, .space_load_min = 4, .share_percent_max = 100, .cooldown_ticks = 1};
  options.observe = [this](const spaces::ReplicaSpec& spec, coord::Machine& machine) {
    Monitor& monitor = context_.monitor.spaces().MonitorFor(spec.group);
    const store::MemoryStorage& rows = context_.storages[spec.group];
    if (open_ && machine.applied()) monitor.Report("placement", "a new replica finds the rows of a former replica");
    monitor.OnState(spec.self, machine, *rows.image());
    return ObserveMachine(spec.self, machine, monitor, context_.scheduler, rows);
  };
  return options;
}

Status SpaceRuntime::Open(bool disks_intact) {
  RETURN_IF_ERROR(manager_.replicas().Open());
  open_ = true;
  for (const auto& [group, replica] : manager_.replicas().all()) {
    if (disks_intact) CheckNothingReleasedTooEarly(*replica);
  }
  return manager_.replicas().broken().empty() ? Status() : manager_.replicas().broken().begin()->second.error;
}

void SpaceRuntime::CheckNothingReleasedTooEarly(const spaces::Replica& local_replica) const {
  const GroupId group = local_replica.spec().group;
  if (local_replica.host().group().status().log_first.Prev() <= local_replica.host().machine().applied()) return;
  if (!replica::ListSnapshots(context_.node.disk, group).empty() ||
      !context_.node.disk.List(replica::kSnapshotDirectory).ok())
    return;
  context_.monitor.spaces().MonitorFor(group).Report(
      "recovery", "a replica has released log entries that are not yet in its stored rows");
}

void SpaceRuntime::OnReplicaStarted(spaces::Replica& replica) {
  context_.monitor.spaces()
      .MonitorFor(replica.spec().group)
      .OnRecovered(replica.spec().self, replica.host().group().core());
}

void SpaceRuntime::OnApplied(spaces::Replica& replica) {
  context_.monitor.spaces().OnReplicaLoaded(replica.spec().group, replica.spec().self);
}

coord::Backend& SpaceRuntime::backend(GroupId space) {
  BackendEntry& entry = backend_entries_[space];
  if (entry.direct == nullptr) {
    const spaces::SpaceBackends::Handle access = backends_.OpenHandle(space);
    entry.direct = access.backend;
    if (access.hub != nullptr)
      entry.via_worker =
          std::make_unique<worker::WorkerBackend>(*access.hub, access.fast_path, context_.node.executor, nullptr);
  }
  return entry.via_worker != nullptr ? *entry.via_worker : *entry.direct;
}

bool SpaceRuntime::installing() {
  // A replica that is being dropped is still in the log, and may be installing a snapshot.
  if (context_.node.log.groups().size() > manager_.replicas().all().size()) return true;
  return std::ranges::any_of(manager_.replicas().all(), [](const auto& entry) {
    return entry.second->HostUnchecked().group().status().installing;
  });
}

void SpaceRuntime::CheckInvariants() {
  for (const auto& [group, local_replica] : manager_.replicas().all()) {
    const replica::Group& replica_group = local_replica->HostUnchecked().group();
    if (replica_group.status().asleep) continue;
    replica_group.core().CheckInvariants();
    if (replica_group.messages_dropped() == 0) continue;
    context_.monitor.spaces().MonitorFor(group).Report("invariant", "a replica received an invalid message");
  }
}

}  // namespace quorate::sim
