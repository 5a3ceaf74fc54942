// SessionGrace postpones the expiry of ZooKeeper sessions after the leader has lost contact with a member.
//
// A member answers its clients at once and logs their renewals a little later. If the member dies in between, the
// logged deadline is less than one timeout after the last answer. The leader does not know which sessions were on that
// member. So no ZooKeeper session expires until one timeout after the leader noticed the loss. A session's postponement
// is fixed when the session first falls due, so a member that fails again and again cannot keep it alive. The loss of
// the leader itself is handled by coord::ZnodeChores, which renews all sessions.
//
// Owned by Housekeeping. Thread rule: the group's executor thread. Times are of the monotonic clock.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "coord/command.h"
#include "coord/znode/feed.h"
#include "replica/group.h"

namespace quorate::host {

class SessionGrace {
 public:
  // Call at every tick while this member leads. A member is lost if its link is down, or if it has not acknowledged
  // an entry that was committed a few ticks ago. The second rule notices a machine that fell silent.
  void Observe(const replica::Group& group, const std::set<ReplicaId>& linked, std::uint64_t now_ns);
  // Removes the sessions that must live on from the expiry commands in `due`, and adds a command for the sessions whose
  // postponement is over.
  void Adjust(const coord::ZnodeFeed& znodes, std::uint64_t now_ns, std::vector<coord::Command>* due);

 private:
  // Returns false if session `id` may expire now.
  bool Postpone(const coord::ZnodeFeed& znodes, std::int64_t id, std::uint64_t now_ns);

  std::set<ReplicaId> linked_;
  std::set<ReplicaId> in_contact_;
  std::vector<LogIndex> recent_commits_;  // at the last few ticks, oldest first
  std::optional<std::uint64_t> lost_ns_;  // when the last loss was noticed
  std::set<std::int64_t> postponed_;
  std::set<std::pair<std::uint64_t, std::int64_t>> postponed_until_;
};

}  // namespace quorate::host
