// State: the replicated state of one group over one engine: the write buffer, the timeline with its keyspaces, and the
// views of the small tables. Replaced as a whole when a snapshot is installed.
//
// Owned by Machine. Thread rule: the owner's thread.
#pragma once

#include <memory>

#include "base/result.h"
#include "coord/admission.h"
#include "coord/auth/access.h"
#include "coord/auth/auth.h"
#include "coord/cluster/alarms.h"
#include "coord/cluster/feature_level.h"
#include "coord/cluster/history.h"
#include "coord/cluster/members.h"
#include "coord/kv/kv_executor.h"
#include "coord/lock/fencing.h"
#include "coord/machine.h"
#include "coord/session/sessions.h"
#include "coord/space/space_table.h"
#include "coord/tables.h"
#include "coord/time/cluster_time.h"
#include "coord/znode/tree.h"
#include "store/timeline.h"
#include "store/write_buffer.h"

namespace quorate::coord {

namespace consul {
class Store;
}

struct State {
  // Reads what the engine holds; blocks, on any thread. The owner calls timeline->Start().
  static Result<std::unique_ptr<State>> Open(const MachineOptions& options, store::Engine& engine);
  std::uint64_t ResidentBytes() const;  // The part of the state that must be in memory.
  // Sizes the value cache from the part of `memory_bytes` that the resident state and the write buffer do not use, up
  // to cache_limit. If `memory_bytes` is zero, the size is cache_limit.
  void Balance(std::uint64_t memory_bytes);

  std::unique_ptr<store::WriteBuffer> buffer;
  std::unique_ptr<store::Timeline> timeline;
  Tables tables;
  ClusterTime cluster_time;
  Sessions sessions;
  Members members;
  Alarms alarms;
  FeatureLevel level;
  History history;
  SpaceTable spaces;
  Locks locks;
  Guards guards;
  Incidents incidents;
  Fencing fencing;
  ZnodeTree znodes;
  std::shared_ptr<consul::Store> consul;  // its own; behind a pointer, so that few know its records
  Auth auth;
  Access access;
  std::shared_ptr<cross_space::Participant> participant;  // its own, likewise
  Admission admission;
  KvExecutor kv;
  std::uint64_t cache_capacity = 0;
  std::uint64_t cache_limit = UINT64_MAX;  // See Machine::LimitCache.

 private:
  State(const MachineOptions& options, std::unique_ptr<store::WriteBuffer> opened_buffer,
        std::unique_ptr<store::Timeline> opened_timeline);
};

}  // namespace quorate::coord
