// Keeper: on the leader of group 1, places anew the copies that are not where they should be: on nodes that are dead,
// removed or being emptied, or of spaces that ask for something else now. So many move at once as the policy allows.
//
// Owned by Fleet. Thread rule: the home thread. Every node counts for how long it has not heard the others, for it may
// lead next; one that restarts counts anew.
#pragma once

#include <cstdint>
#include <map>
#include <memory>

#include "spaces/placement/placement.h"
#include "spaces/replicas/space_context.h"

namespace quorate::spaces {

class ReplicaRepairer {
 public:
  explicit ReplicaRepairer(SpaceContext& context) : context_(context) {}
  void Tick();  // about every 100 ms
  Nodes nodes() const;
  // Spaces that move and can get on: one without its quorum or its newcomer holds no other back.
  std::size_t CountActiveMoves(const Nodes& nodes) const;
  bool CanMakeProgress(const coord::Space& space, const Nodes& nodes) const;

 private:
  Nodes Members() const;  // without their copies
  void RunRepairPass();
  void DropRemovedNodes(coord::Space space, const Nodes& nodes);
  Done TrackProposal();

  SpaceContext& context_;
  std::map<ReplicaId, std::uint64_t> last_contact_ns_;
  Nodes last_pass_members_;  // what the last pass has seen
  std::uint64_t last_pass_changes_ = 0;
  std::size_t pending_proposals_ = 0;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::spaces
