// JoinHandler answers the requests that a node with an empty data directory sends to the peer port (inquiry.h). If the
// sender is a member that lost its data directory, JoinHandler has that member replaced, so that the node can join
// under a new id. It runs on the main thread.
//
// Invariants:
// 1. An id that was ever seen running is never handed out. Its new owner would vote without knowing the votes and
//    acknowledgements of the old one.
// 2. The old member is given up only through the log. So while the cluster has no quorum, that member can still return
//    with its original disk.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "env/peer_gate.h"
#include "host/group_host.h"
#include "lifecycle/join_messages.h"
#include "lifecycle/member_replacer.h"

namespace quorate::server {

struct NodeIdentity {
  std::string name;
  ReplicaId self;
  ClusterId cluster;
  std::string token;
  consensus::Protocol protocol = consensus::Protocol::kRaft;
  bool is_founder = false;
  // A restore that was not given the cluster's token stores the default. The nodes still start with this one.
  std::optional<std::string> other_token = {};
};

// What the asked member knows of its cluster.
struct JoinHost {
  ClusterId cluster;
  std::string token;
  std::string protocol;
  std::uint32_t feature_level = 0;
  std::vector<coord::MemberInfo> members;
};
// Gives a node the identity of the member that has its address and has never started.
JoinAnswer AnswerJoin(const JoinRequest& request, const JoinHost& host);

class JoinHandler {
 public:
  JoinHandler(const NodeIdentity& identity, host::GroupHost& host, const env::PeerGate& gate, MemberReplacer& replacer)
      : identity_(identity), host_(host), gate_(gate), replacer_(replacer) {}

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

  const NodeIdentity& identity_;
  host::GroupHost& host_;
  const env::PeerGate& gate_;
  MemberReplacer& replacer_;
};

}  // namespace quorate::server
