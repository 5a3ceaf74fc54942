// Reception: answers those who call on the peer port with an empty data directory (join.h), and makes the place of a
// member free that comes back without its directory.
//
// Made by Node, asked by the transport. Thread rule: the reactor's thread.
//
// Invariants:
//  1. Nobody is given an id that was seen alive before: it would vote without what that one promised.
//  2. Nothing is noted against the old member but through the log. So without a majority its disk may still come back.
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
    std::function<bool(ReplicaId)> is_linked;      // now
    std::function<bool(ReplicaId)> was_ever_seen;  // ever, by this member or by one that told it
  };
  JoinHandler(const ServeConfig& config, host::GroupHost& host, MemberReplacer& replacer, PeerHooks peers);

  std::string HandleRequest(std::string_view encoded);  // empty: this member cannot say now

 private:
  JoinHost MakeJoinHost(const JoinRequest& request) const;
  Standing HandleFounderClaim(const Claim& claim) const;
  Standing ReplaceLostMember(const JoinRequest& request);

  const ServeConfig& config_;
  host::GroupHost& host_;
  MemberReplacer& replacer_;
  const PeerHooks peers_;
};

}  // namespace quorate::server
