#include "spaces/replicas/hash_comparison.h"

#include <algorithm>

namespace quorate::fleet {
namespace {

const replica::HashPoint* PointAt(const PeerHashes& peer, LogIndex index) {
  const auto found = std::ranges::find(peer.points, index, &replica::HashPoint::index);
  return found == peer.points.end() ? nullptr : &*found;
}

bool IsOutvotedAt(const replica::HashPoint& own, const std::vector<const PeerHashes*>& opponents, std::size_t voters) {
  std::map<std::uint64_t, std::size_t> votes;
  return std::ranges::any_of(opponents, [&](const PeerHashes* peer) {
    const replica::HashPoint* theirs = PointAt(*peer, own.index);
    return theirs != nullptr && theirs->hash != own.hash && 2 * ++votes[theirs->hash] > voters;
  });
}

}  // namespace

HashComparison CompareHashes(const LocalHashes& local, const std::map<ReplicaId, PeerHashes>& peers) {
  HashComparison result;
  std::vector<const PeerHashes*> opponents;
  for (const auto& [node, peer] : peers) {
    for (const replica::HashPoint& own : local.points) {
      const replica::HashPoint* theirs = PointAt(peer, own.index);
      if (theirs == nullptr) continue;
      if (theirs->hash == own.hash) {
        result.agreed = std::max(result.agreed, own.index);
      } else {
        result.differs = std::max(result.differs, own.index);
        result.different.push_back(node);
        // A difference between builds may be a bug of the majority's build, so it outvotes nobody.
        if (peer.same_build && std::ranges::count(local.voters, peer.replica) != 0) opponents.push_back(&peer);
      }
      break;
    }
  }
  result.outvoted = std::ranges::any_of(
      local.points, [&](const replica::HashPoint& own) { return IsOutvotedAt(own, opponents, local.voters.size()); });
  return result;
}

}  // namespace quorate::fleet
