// LastingFault ends a run with one fault of one member that never heals, and checks that the fault costs the clients of
// no group more than three seconds:
//  - Writes through every other member continue, unless that member sends its clients away to load a snapshot.
//  - Abandoned leases expire, and a lease that a client keeps renewing does not.
//  - No watch stays behind on a member that claims to have a leader.
//  - A degraded member does not get leadership back.
//
// It starts on a healed cluster at rest, after all other checks. Not thread-safe.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sim/core/random.h"
#include "sim/world/cluster.h"

namespace quorate::sim {

class LastingFault {
 public:
  LastingFault(std::uint64_t seed, Cluster& cluster)
      : cluster_(cluster), random_(SeededRandom::ForPurpose(seed, "lasting")) {}

  // Returns the name of the fault and of the victim's role, such as "hung-log-on-leader". REQUIRES a cluster with
  // spaces.
  std::string Run();

 private:
  enum class Kind : std::uint8_t { kHungLog, kFullDisk, kHungFlush, kCutOff };
  enum class Role : std::uint8_t { kLeader, kSpaceLeader, kFollower, kTieBreaker, kReadReplica };

  // A client that writes and watches one group through one member.
  struct Client final : coord::WatchSink {
    Client(Member& own_member, std::uint64_t now_ns) : member(own_member), last_write_ns(now_ns) {}
    void OnEvents(std::int64_t, Revision revision, std::vector<coord::WatchEvent>) override { watched = revision; }
    void OnCompacted(std::int64_t, Revision) override {}
    bool CanTake() const override { return true; }

    Member& member;
    std::uint64_t last_write_ns;
    Revision watched = 0;
  };
  struct GroupClients {
    GroupId group;
    std::list<Client> clients = {};
    std::deque<std::pair<std::uint64_t, Revision>> recent_writes = {};  // By the time of their acknowledgement.
    Revision overdue = 0;                                               // Every watch must have reached this revision.
    std::map<std::int64_t, std::uint64_t> abandoned_leases = {};        // The time by which each must have expired.
    Member* renews_through = nullptr;
  };

  Member& ChooseVictim(Role role);
  void StartClients(GroupClients& group);
  void Inject(Kind kind);
  void Propose(Member& member, GroupId group, coord::CommandBody body,
               std::function<void(const Result<coord::CommandOutcome>&)> done);
  void WriteFiller();
  void Write(GroupClients& group);
  Member& MemberFor(const Client& client, GroupId group) const;
  void UseLeases(GroupClients& group);
  void CheckClients(GroupClients& group);
  void OfferLeadership(GroupId group);
  bool VictimHasFault() const;
  void Report(GroupId group, const char* checker, const std::string& message);
  std::uint64_t now() const { return cluster_.scheduler().now(); }

  Cluster& cluster_;
  SeededRandom random_;
  std::string name_;
  Member* victim_ = nullptr;
  std::vector<Member*> others_;
  std::list<GroupClients> groups_;
  std::optional<std::uint64_t> degraded_since_ns_;
  std::int64_t leases_granted_ = 0;
  bool is_filler_in_flight_ = false;
};

}  // namespace quorate::sim
