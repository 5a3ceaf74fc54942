// GroupHost runs one replica of one group. It joins the group, serves clients through a coord::Backend, follows the
// member table, and runs the leader's periodic tasks. The server and the simulator both use it, so the simulator tests
// the production code.
//
// The node, not the host, owns the log, the peer links and the peer table (host/peers/peer_table.h). The node also
// handles a damaged keyspace (node/directory/keyspace.h).
//
// Runs on the main thread for the system group, and on the space's strand for any other group.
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
  // Starts the group on the opened `machine`. The backend accepts requests at once. Peer messages arrive only after the
  // caller has started the transport with group() as its listener. Call replica::PrepareSnapshotDirectory first.
  static Result<std::unique_ptr<GroupHost>> Start(HostOptions options, GroupServices node, HostHooks hooks,
                                                  std::unique_ptr<coord::Machine> machine);
  virtual ~GroupHost() = default;

  virtual GroupBackend& backend() = 0;
  virtual coord::Machine& machine() = 0;
  virtual replica::Group& group() = 0;
  virtual PeerTable& peers() = 0;
  virtual members::CatchUpState& catch_up_state() = 0;
  virtual bool initialized() const = 0;  // See host/group_initializer.h.
  virtual const FeatureLevelRaiser& feature_level() const = 0;
  virtual void SetAutoCompaction(CompactionPolicy policy) = 0;  // Replaces HostOptions::auto_compaction.

  // If this member leads, transfers leadership and waits up to `timeout_ns` for that. Then flushes the applied state,
  // so that the next start has nothing to replay, and calls `done`. A failed flush loses no data, because the log has
  // it all.
  virtual void Stop(std::uint64_t timeout_ns, std::function<void(Status)> done) = 0;
  // Releases the log and the transport. References to backend() stay valid, but the backend must not be called any
  // more.
  virtual void Close() = 0;
};

}  // namespace quorate::host
