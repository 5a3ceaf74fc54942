// SpaceRestorer creates a space from a snapshot. It reserves the name in the space table, loads the snapshot into a
// single replica on this node, and then marks the space as serving. ReplicaRepairer adds the other replicas.
//
// Runs on the main thread.
//
// Invariants:
//  1. The replica is recorded in the log only after its whole state is durable and validated. After a crash, the
//     restore continues if the log has the replica. Otherwise ReplicaSet removes the space's row.
//  2. A space that the restore replaces is not modified before that point.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "base/lifetime_guard.h"
#include "spaces/manager/space_manager.h"

namespace quorate::spaces {

// Returns the name under which a replaced space is listed until its deletion completes.
std::string ReplacedName(const std::string& name, GroupId group);

class SpaceRestorer {
 public:
  explicit SpaceRestorer(SpaceManager& manager) : manager_(manager), context_(manager.context()) {}

  // Starts a restore. `requested` is interpreted as in SpaceAdmin::Create. If `replace` is set, the new space takes
  // over the name and ports of an existing space. `done` receives the group id to pass to AddChunk.
  void Begin(coord::Space requested, bool replace, std::function<void(Result<GroupId>)> done,
             const OptionalOrigin& origin = {});
  // Adds the next bytes of the snapshot file. Only one call may be in flight. After an error, or 30 s without a chunk,
  // the restore is aborted and its data is removed.
  void AddChunk(GroupId group, std::string_view bytes, Done done);
  void Tick();

 private:
  struct Restore;

  Result<coord::Space> PrepareRestore(coord::Space requested, bool replace);
  Status ParseChunk(Restore& restore, std::string_view bytes) const;
  void OnStepDone(GroupId group, const Status& status);
  void OnSnapshotInstalled(GroupId group, const Status& status);
  void Abort(GroupId group, const Status& reason);
  Done PostStep(GroupId group, void (SpaceRestorer::*step)(GroupId, const Status&));
  void StartServing(coord::Space space, bool old_has_leader);

  SpaceManager& manager_;
  SpaceContext& context_;
  std::map<GroupId, std::shared_ptr<Restore>> restores_;
  std::uint64_t idle_at_changes_ = 0;  // The table's change_count() when it last had no restoring space.
  std::size_t pending_operations_ = 0;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::spaces
