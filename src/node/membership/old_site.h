// The rules by which a promoted cluster fences the site that it has replaced.
//
// Problem: an old node stops when it dials a member of the new cluster. But a site that is rebuilt from its flags, or
// that returns after the promoted node was replaced, dials no such member. Both sites then grant the same locks.
//
// Rule: a promotion records the peer addresses of the old members, and every new member keeps calling them. A node of a
// superseded cluster obeys the call if its peer TLS authenticates the caller. It then stops and sets its data aside.
// Without that proof anybody could stop a cluster, so the node only reports the call, and so does the caller.
//
// A lone server that is rebuilt empty opens no peer port. The promotion therefore also records the old members' client
// URLs. While nobody answers at a peer address, the new members ask at its client URLs which cluster serves there. They
// can only report another cluster, because a client port takes no order to stop.
//
// The calls to an address go on after its node was fenced, because that node can return with an empty disk, or rejoin
// old members that were out of reach. They end when the address belongs to a member, or when an operator forgets it.
// Nothing can be fenced across a partition. The functions are pure.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "coord/space/types.h"
#include "node/config/config.h"

namespace quorate::server {

// The placement policy stores each address as a node in a zone that names the superseded cluster. Older builds carry
// such an entry along. A restored cluster supersedes nothing, so it ignores the entries in its backup.
void AddOldAddress(const HostPort& address, ClusterId superseded, coord::PlacementPolicy* policy);
// Records a client URL of the old member at `peer`, unless other machines cannot reach the member by that URL.
void AddOldClientUrl(const HostPort& peer, const std::string& url, coord::PlacementPolicy* policy);
// Forgets a peer address together with its client URLs. Returns false if the address is not listed.
bool ForgetOldAddress(const HostPort& address, coord::PlacementPolicy* policy);
std::vector<HostPort> OldAddresses(const coord::PlacementPolicy& policy, const std::set<ClusterId>& superseded);
std::vector<ClientAddress> OldClientAddresses(const coord::PlacementPolicy& policy, const HostPort& peer);

struct ClusterLineage {
  ClusterId cluster;
  std::set<ClusterId> superseded;
};

enum class FenceAnswer : std::uint8_t {
  kFenced = 1,
  kNotAuthenticated = 2,  // The node belongs to a superseded cluster, and keeps serving.
  kRival = 3,             // Its cluster has replaced the same cluster as the caller's, or the caller's itself.
  kUnrelated = 4,
  kSameCluster = 5,
};

FenceAnswer AnswerFenceRequest(const ClusterLineage& caller, const ClusterLineage& own, bool authenticated);

// These messages travel like those of join.h. Other bytes decode to nullopt.
std::string EncodeFenceRequest(const ClusterLineage& caller);
std::optional<ClusterLineage> DecodeFenceRequest(std::string_view input);
std::string EncodeFenceAnswer(FenceAnswer answer);
std::optional<FenceAnswer> DecodeFenceAnswer(std::string_view input);

}  // namespace quorate::server
