// Nursery: makes a space of a snapshot. Its name is taken in the table, its one copy is filled on this node, and then
// it serves; the Keeper adds the other copies.
//
// Owned by server/spaces. Thread rule: the home thread.
//
// Invariants:
//  1. A planted copy begins in the log only when its whole state is durable and has been opened. So after a crash it
//     goes on if it runs, and else its row leaves the table (Copies).
//  2. A space that is to be replaced is not touched before that.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "spaces/manager/space_manager.h"

namespace quorate::spaces {

// Under which a space that was replaced is listed until it is gone.
std::string ReplacedName(const std::string& name, GroupId group);

class SpaceRestorer {
 public:
  explicit SpaceRestorer(SpaceManager& manager) : manager_(manager), context_(manager.context()) {}

  // `asked` as for Admin::Create.
  void Begin(coord::Space requested, bool replace, std::function<void(Result<GroupId>)> done);
  // The next bytes of the file, one call at a time. After a failure, or half a minute without any, nothing is left.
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
  std::uint64_t idle_at_changes_ = 0;  // the table's changes() when it had no planted space
  std::size_t pending_operations_ = 0;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::spaces
