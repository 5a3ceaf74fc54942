// SessionGrace postpones the expiry of ZooKeeper sessions after the leader has lost contact with a member.
//
// A member answers its clients at once and logs their renewals a little later. If the member dies in between, the
// logged deadline is less than one timeout after the last answer. The leader does not know which sessions were on that
// member. The member may also be alive and cut off, and go on answering until it notices that. So no ZooKeeper session
// expires until that time and one timeout have passed since the leader noticed the loss.
//
// A member that falls silent is noticed only when it misses an entry. So a session that falls due first waits until
// every member has acknowledged a further entry or counts as lost. Its postponement is fixed at that moment, so a
// member that fails again and again cannot keep it alive. A new leader renews all sessions (coord::ZnodePeriodicTasks),
// and counts every absent member as just lost.
//
// Runs on the main thread for the system group, and on the space's strand for any other group. All times are cluster
// time, so a stall does not count (host/stall_clock.h).
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "coord/command.h"
#include "coord/znode/feed.h"
#include "host/peers/peer_table.h"
#include "replica/group.h"

namespace quorate::host {

class SessionGrace {
 public:
  SessionGrace(std::uint64_t election_ns, std::uint64_t pause_tolerance_ns);

  // Call at every tick while this member leads. A member is lost if its link is down, or if it has not acknowledged
  // an entry that was committed a few ticks ago. The second rule notices a machine that fell silent.
  void Observe(const replica::Group& group, const PeerTable& peers, std::uint64_t now_ns);
  // Removes the sessions that must live on from the expiry commands in `due`, and adds a command for the sessions whose
  // postponement is over.
  void Adjust(const replica::Group& group, const coord::ZnodeFeed& znodes, std::uint64_t now_ns,
              std::vector<coord::Command>* due);

 private:
  // Decides the time of expiry for each unconfirmed session whose entry all members in contact have acknowledged.
  void ScheduleExpiries(const replica::Group& group);
  // Returns the earliest time of expiry for a session that falls due now, or 0 if it need not wait.
  std::uint64_t ExpiryAfterLoss(std::uint64_t timeout_ns) const;

  struct Unconfirmed {
    std::int64_t session;
    std::uint64_t timeout_ns;
    LogIndex entry;  // The first entry that was not committed when the session fell due.
  };
  struct Contact {
    bool linked = true;
    bool acknowledges = true;
  };
  const std::uint64_t cut_off_serves_ns_;  // How long a member may answer clients once it stops waiting for its leader.
  const std::uint64_t pause_tolerance_ns_;
  std::map<ReplicaId, std::uint64_t> waits_until_ns_;  // How long each lost member may take its leader for paused.
  std::map<ReplicaId, Contact> contacts_;
  std::vector<LogIndex> recent_commits_;  // The commit index at the last few ticks, oldest first.
  std::optional<std::uint64_t> lost_ns_;  // When the last loss was noticed.
  std::set<std::int64_t> held_back_;      // The sessions in unconfirmed_ and postponed_until_.
  std::deque<Unconfirmed> unconfirmed_;   // Oldest first.
  std::set<std::pair<std::uint64_t, std::int64_t>> postponed_until_;
};

}  // namespace quorate::host
