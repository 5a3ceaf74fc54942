// GroupHost: the life of one group on one member. It joins the group, serves it to clients through a coord::Backend,
// follows its member table and does the leader's chores, until it hands over and ends. The server and the simulator run
// a group through it, so what is found there is true here.
//
// Made by server/node and sim/member. Thread rule: the group's executor thread. Not here, since a node has them once:
// the log, the links and the table of peers (host/membership/peer_table.h), and a damaged keyspace
// (node/directory/keyspace.h).
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "base/result.h"
#include "coord/machine.h"
#include "host/feature_level.h"
#include "host/group_backend.h"
#include "host/membership/catch_up_state.h"
#include "host/options.h"
#include "replica/group.h"

namespace quorate::host {

class GroupHost {
 public:
  // Over the opened state. From here on it answers; the transport begins when the caller starts it with group().
  // REQUIRES replica::PrepareSnapshotDirectory.
  static Result<std::unique_ptr<GroupHost>> Start(HostOptions options, GroupServices node, HostHooks hooks,
                                                  std::unique_ptr<coord::Machine> machine);
  virtual ~GroupHost() = default;

  virtual GroupBackend& backend() = 0;
  virtual coord::Machine& machine() = 0;
  virtual replica::Group& group() = 0;
  virtual members::CatchUpState& catch_up_state() = 0;
  virtual const FeatureLevelRaiser& feature_level() const = 0;

  // Done when somebody else leads, or `timeout_ns` has passed, and what was applied is durable: the next start has
  // nothing to replay then. Not ok: the disk refused, and the log has it all.
  virtual void Stop(std::uint64_t timeout_ns, std::function<void(Status)> done) = 0;
  // Lets go of the log and the links. backend() may still be named by who is destroyed later, and asked nothing.
  virtual void Close() = 0;
};

}  // namespace quorate::host
