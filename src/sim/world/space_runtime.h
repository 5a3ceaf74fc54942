// FleetLife: the spaces of one life of a member: all of fleet/ that the server runs, under the eyes of the monitors.
//
// Owned by Member. Thread rule: one thread.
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
    std::uint64_t reactors = 0;
  };
  // `like`: what group 1 was started with.
  SpaceRuntime(const Context& context, const host::HostOptions& system_options, const StorageOptions& storage,
               store::MemoryEngineHooks hooks);
  ~SpaceRuntime() override { backends_.SetWorkers({}); }

  // `whole`: nothing on the member's disks was damaged.
  Status Open(bool disks_intact);
  spaces::SpaceManager& manager() { return manager_; }
  spaces::SpaceBackends& backends() { return backends_; }
  spaces::TransactionManager& transactions() { return transactions_; }
  coord::Backend& backend(GroupId space);
  bool installing();  // any copy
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
    std::unique_ptr<coord::Backend> via_worker;  // null: it is asked in place
  };
  std::map<GroupId, BackendEntry> backend_entries_;
  bool open_ = false;
};

}  // namespace quorate::sim
