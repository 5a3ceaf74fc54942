// Member::Life holds what one simulated process of a member has in memory. Only the files of Member include this.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "lifecycle/node_membership.h"
#include "sim/world/member.h"
#include "sim/world/space_runtime.h"
#include "spaces/replicas/peer_router.h"
#include "wal/log.h"

namespace quorate::sim {

inline constexpr ClusterId kCluster{0x51};
inline constexpr std::uint64_t kLeapBelow = 4;  // Small, so that a start sometimes gets the incarnation of another.

struct Member::Life {
  Life(Scheduler& scheduler, ProcessId id, ClockSkew skew, const std::string& name)
      : process(id), clock(scheduler, skew), executor(scheduler, id, skew), lifecycle({name, name, true}) {}

  spaces::PeerRouter& router() { return spaces != nullptr ? spaces->manager().context().router : *own_router; }

  ProcessId process;
  SimClock clock;
  SimExecutor executor;
  server::Lifecycle lifecycle;
  Ending ending = Ending::kNone;
  std::optional<server::Inquiry> inquiry;
  bool was_told_of_cluster = false;  // A peer has answered this founder that the cluster has begun.
  bool has_served = false;

  std::unique_ptr<wal::Log> log;
  bool low_on_room = false;
  std::optional<env::IncarnationTracker> incarnations;  // These two and `membership` need a member table.
  std::optional<env::PeerGate> gate;
  std::unique_ptr<env::Transport> transport;
  std::unique_ptr<store::MemoryEngine> engine;
  std::optional<host::PeerTable> peers;
  std::unique_ptr<host::GroupHost> host;
  std::optional<server::NodeMembership> membership;
  std::optional<spaces::PeerRouter> own_router;  // If there are no spaces, which have their own.
  std::unique_ptr<SpaceRuntime> spaces;
  std::vector<std::shared_ptr<void>> ports;
};

}  // namespace quorate::sim
