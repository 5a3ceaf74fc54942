// JoinHandler answers the requests that a node with an empty data directory sends to the peer port (join.h). If the
// sender is a member that lost its data directory, JoinHandler has that member replaced, so that the node can join
// under a new id. It runs on the main thread.
//
// Invariants:
// 1. An id that was ever seen running is never handed out. Its new owner would vote without knowing the votes and
//    acknowledgements of the old one.
// 2. The old member is given up only through the log. So while the cluster has no quorum, that member can still return
//    with its original disk.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "host/group_host.h"
#include "node/membership/join.h"
#include "node/membership/member_replacer.h"

namespace quorate::server {

class JoinHandler {
 public:
  struct PeerHooks {
    std::function<bool(ReplicaId)> is_linked;      // The member is connected at the moment.
    std::function<bool(ReplicaId)> was_ever_seen;  // Seen running by this node, or reported by a peer.
  };
  JoinHandler(const ServeConfig& config, host::GroupHost& host, MemberReplacer& replacer, PeerHooks peers);

  // Handles an encoded JoinRequest, Claim or LossReport, and returns the encoded reply. Returns an empty string if this
  // node cannot answer yet.
  std::string HandleRequest(std::string_view encoded);

 private:
  JoinHost MakeJoinHost(const JoinRequest& request) const;
  Standing HandleFounderClaim(const Claim& claim) const;
  bool HasData() const;
  Standing StandingOfStranger() const;
  Standing ReplaceLostMember(const JoinRequest& request);
  Standing HandleLossReport(const LossReport& report);

  const ServeConfig& config_;
  host::GroupHost& host_;
  MemberReplacer& replacer_;
  const PeerHooks peers_;
};

}  // namespace quorate::server
