// PartialPartition ends a run with links that stay cut, among quiesced spaces and leader zones. It cuts some links in
// both directions, waits up to 15 seconds, kills up to two nodes, and then checks each group:
//  - If a running voter reaches a majority, and no log among those voters is newer than its own, a write succeeds.
//  - Afterwards the leadership moves only to a node that ranks better, so the term settles.
//
// A request would wake a quiesced replica and hide a missed election. So a group gets its write only once it has a
// leader.
//
// It starts on a healed cluster at rest, after all other checks. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "sim/core/random.h"
#include "sim/world/cluster.h"

namespace quorate::sim {

class PartialPartition {
 public:
  PartialPartition(std::uint64_t seed, Cluster& cluster)
      : cluster_(cluster), random_(SeededRandom::ForPurpose(seed, "partial")) {}

  // Returns the name of the partition's shape, such as "partial-one-link". REQUIRES a cluster with spaces.
  std::string Run();

 private:
  enum class Shape : std::uint8_t {
    kOneLink,       // One link is cut, and then two other nodes die.
    kZoneToLeader,  // The nodes of the preferred zone reach only the leader of the system group.
    kRandomLinks,
  };
  struct Leadership {
    std::uint64_t term = 0;
    std::size_t rank = 0;  // See spaces::LeaderRank.
  };
  struct GroupState {
    std::optional<std::uint64_t> written_ns;
    std::optional<Leadership> leadership;
  };

  bool PlaceReplicas();
  void PreferZone(const std::string& zone);
  std::vector<Member*> Inject(Shape shape);
  void Cut(const Member& a, const Member& b);

  void Observe(GroupId group, GroupState& state);
  std::vector<Member*> VotersOf(GroupId group) const;
  std::vector<Member*> ConnectedVoters(Member& member, GroupId group) const;
  bool ReachesMajority(Member& member, GroupId group) const;
  bool CanWinElection(Member& member, GroupId group) const;
  void Report(GroupId group, const char* checker, const std::string& message);
  std::uint64_t now() const { return cluster_.scheduler().now(); }

  Cluster& cluster_;
  SeededRandom random_;
  std::string name_;
  std::map<GroupId, GroupState> groups_;
};

}  // namespace quorate::sim
