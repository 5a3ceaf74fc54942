#include "spaces/replicas/hash_comparison.h"

#include <algorithm>

namespace quorate::spaces {
namespace {

const replica::HashPoint* PointAt(const PeerHashes& peer, LogIndex index) {
  const auto found = std::ranges::find(peer.points, index, &replica::HashPoint::index);
  return found == peer.points.end() ? nullptr : &*found;
}

bool IsOutvotedAt(const replica::HashPoint& local_point, const std::vector<const PeerHashes*>& dissenters,
                  std::size_t voters) {
  std::map<std::uint64_t, std::size_t> votes;
  return std::ranges::any_of(dissenters, [&](const PeerHashes* peer) {
    const replica::HashPoint* peer_point = PointAt(*peer, local_point.index);
    return peer_point != nullptr && peer_point->hash != local_point.hash && 2 * ++votes[peer_point->hash] > voters;
  });
}

}  // namespace

HashComparison CompareHashes(const LocalHashes& local, const std::map<NodeId, PeerHashes>& peers) {
  HashComparison result;
  if (local.contradicted_at) {
    for (const auto& [node, peer] : peers) result.differing_nodes.push_back(node);
    result.differing_index = local.contradicted_at;
    result.outvoted = true;
    return result;
  }

  std::vector<const PeerHashes*> dissenters;
  for (const auto& [node, peer] : peers) {
    for (const replica::HashPoint& local_point : local.points) {
      const replica::HashPoint* peer_point = PointAt(peer, local_point.index);
      if (peer_point == nullptr) continue;
      if (peer_point->hash == local_point.hash) {
        result.agreed_index = std::max(result.agreed_index, local_point.index);
      } else {
        result.differing_index = std::max(result.differing_index, local_point.index);
        result.differing_nodes.push_back(node);
        // A difference between builds may be a bug of the majority's build, so it outvotes nobody.
        if (peer.same_build && std::ranges::count(local.voters, peer.replica) != 0) dissenters.push_back(&peer);
      }
      break;
    }
  }
  result.outvoted = std::ranges::any_of(local.points, [&](const replica::HashPoint& local_point) {
    return IsOutvotedAt(local_point, dissenters, local.voters.size());
  });
  return result;
}

}  // namespace quorate::spaces
