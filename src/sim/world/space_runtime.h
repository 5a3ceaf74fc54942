// SpaceRuntime runs the server's real spaces/ code for one incarnation of a simulated member, and connects each replica
// to its space's Monitor. Not thread-safe.
#pragma once

#include <list>
#include <map>
#include <memory>

#include "sim/world/lagging_reactor.h"
#include "sim/world/member.h"
#include "spaces/manager/space_manager.h"
#include "spaces/space_backends.h"
#include "spaces/txn/transaction_manager.h"
#include "store/engine_memory/memory_store.h"

namespace quorate::sim {

class SpaceRuntime final : private spaces::ReplicaSetObserver {
 public:
  struct Context {
    host::NodeServices node;
    host::GroupHost& system_group;
    store::MemoryStorages& storages;
    env::Random& random;
    Monitor& monitor;
    const Scheduler& scheduler;
    std::uint64_t reactors = 0;  // The number of simulated worker threads.
  };
  // The options of the spaces are derived from `system_options`, those of the system group.
  SpaceRuntime(const Context& context, const host::HostOptions& system_options, const StorageOptions& storage,
               store::MemoryEngineHooks hooks);
  ~SpaceRuntime() override { backends_.SetWorkers({}); }

  // Opens the stored replicas. If `disks_intact` is set, also checks that no replica has released log entries that it
  // needs for recovery.
  Status Open(bool disks_intact);
  spaces::SpaceManager& manager() { return manager_; }
  spaces::SpaceBackends& backends() { return backends_; }
  spaces::TransactionManager& transactions() { return transactions_; }
  coord::Backend& backend(GroupId space);
  bool installing();  // True if any replica is installing a snapshot.
  void CheckInvariants();

 private:
  spaces::SpaceManagerOptions MakeOptions(const host::HostOptions& system_options, const StorageOptions& storage);
  void OnReplicaStarted(spaces::Replica& replica) override;
  void OnApplied(spaces::Replica& replica) override;
  void CheckNothingReleasedTooEarly(const spaces::Replica& local_replica) const;

  const Context context_;
  std::list<LaggingReactor> reactors_;
  store::MemoryStore store_;
  spaces::SpaceManager manager_;
  spaces::SpaceBackends backends_{manager_};
  spaces::TransactionManager transactions_{manager_, backends_};
  struct BackendEntry {
    std::shared_ptr<coord::Backend> direct;
    std::unique_ptr<coord::Backend> via_worker;  // Null if requests go straight to `direct`.
  };
  std::map<GroupId, BackendEntry> backend_entries_;
  bool open_ = false;
};

}  // namespace quorate::sim
