// ReplicaAuditor compares this node's replicas, that of the system group included, with the replicas on other nodes. It
// finds two faults that consensus cannot see:
//  - A replica has diverged: it has another state hash than its peers at the same log index.
//  - A replica belongs to a space that was deleted while this node was away. Its name may now mean another space.
//
// Once a second the auditor asks its peers about each group that has changed since all reachable voters last agreed on
// it. When a link comes up, it asks that peer about every group. An idle group causes no work and is not woken. Each
// node decides only about its own replicas.
//
// A peer gets one request when its link comes up, and further requests only after it has sent a frame on this channel.
// An older build drops that one frame.
//
// Runs on the main thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "spaces/replicas/hash_comparison.h"
#include "spaces/replicas/replica_set.h"

namespace quorate::spaces {

class ReplicaAuditor final : private ChannelListener, private ReplicaSetObserver {
 public:
  using OnOutvoted = std::function<void(GroupId, const HashComparison&)>;

  // `build` names this program's version and commit. `on_outvoted` is called after each comparison in which a majority
  // contradicts a local replica. REQUIRES that the router has not been started.
  ReplicaAuditor(SpaceContext& context, ReplicaSet& replicas, std::string build, OnOutvoted on_outvoted);
  ~ReplicaAuditor() override;
  ReplicaAuditor(const ReplicaAuditor&) = delete;
  ReplicaAuditor& operator=(const ReplicaAuditor&) = delete;

  // To be called about every 100 ms.
  void Tick();

  // The groups whose local replica differs from the replica of a reachable peer.
  const std::map<GroupId, HashComparison>& differing() const { return differing_; }
  // The newest index at which a peer had this node's hash of the system group; 0 if there is none yet.
  LogIndex system_group_agreed() const { return system_group_agreed_; }

 private:
  struct AuditRequest;
  struct AuditResponse;

  void OnFrame(NodeId node, Bytes body) override;
  void OnLinkUp(NodeId node) override;
  void OnLinkDown(NodeId node) override;
  void OnApplied(Replica& replica) override { unverified_.try_emplace(replica.spec().group); }
  void OnReport(Replica& replica) override { OnApplied(replica); }
  void OnTableChanged() override;
  void OnReplicaStopping(Replica& replica) override;

  LocalHashes HashesOf(GroupId group) const;
  void ForgetRemovedReplicas();
  bool IsVerified(GroupId group, const std::map<NodeId, PeerHashes>& peer_hashes) const;
  void MarkAllUnverified();
  void SendRequest(NodeId node);
  AuditResponse BuildResponse(const AuditRequest& request) const;
  void OnResponse(NodeId node, AuditResponse response);
  void Compare(GroupId group, const std::map<NodeId, PeerHashes>& peer_hashes);

  SpaceContext& context_;
  ReplicaSet& replicas_;
  const std::string build_;
  const OnOutvoted on_outvoted_;
  std::set<NodeId> peers_;                                      // The linked nodes that run an auditor.
  std::map<GroupId, std::map<NodeId, PeerHashes>> unverified_;  // The latest answer of each node.
  std::map<GroupId, HashComparison> differing_;
  LogIndex system_group_agreed_;
  LogIndex system_group_audited_;
  std::uint64_t next_round_ns_ = 0;
};

}  // namespace quorate::spaces
