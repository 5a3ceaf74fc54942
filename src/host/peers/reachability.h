// Reachability answers, from the peer table, whether a set of voters could work together. These are the rules of the
// guard that every change of members and every planned transfer of leadership passes.
//
// Problem: a link proves little. A frozen peer keeps its links, and a peer that this node hears may hear nobody else.
// A change that counts on such a peer leaves the group without a quorum.
//
// Rule: a voter can lead if it is connected, in both directions, with a majority of the voters. This node knows whom it
// hears, and each peer reports the same. A peer that has not reported its reach, as version 0.9.0 never does, is
// assumed to hear every node that this node hears. It vouches for no other node.
//
// The object is a short-lived view of the table. Only Current() may be used by an offloaded space.
#pragma once

#include <cstdint>
#include <vector>

#include "base/ids.h"
#include "consensus/core.h"
#include "host/peers/peer_table.h"
#include "replica/group.h"

namespace quorate::host {

class Reachability {
 public:
  using Voters = std::vector<ReplicaId>;

  // Takes the table as it is. A node that this node does not hear still counts for a peer that hears it.
  static Reachability Current(const PeerTable& table) { return {table, Evidence::kCurrent, 0}; }
  // Counts only this node and the peers that it has heard since PeerTable::NewMark returned `mark`. A peer that froze a
  // moment ago does not count, although it is not silent yet.
  static Reachability Since(const PeerTable& table, std::uint64_t mark) { return {table, Evidence::kFresh, mark}; }
  // Assumes that all linked peers are about to be heard, and hear each other. If even this view refuses a change,
  // waiting for more frames cannot help.
  static Reachability BestCase(const PeerTable& table) { return {table, Evidence::kBestCase, 0}; }

  bool IsUp(ReplicaId node) const;    // True for this node.
  bool IsDead(ReplicaId node) const;  // Neither this node nor any reachable peer hears it.
  bool AreConnected(ReplicaId a, ReplicaId b) const;
  bool ReachesMajority(ReplicaId voter, const Voters& voters) const;
  bool HasWorkingMajority(const Voters& voters) const;  // True if one of the voters reaches a majority of them.
  // Returns true if `voter` is connected with every voter that this node is connected with.
  bool ReachesAllThatThisNodeDoes(ReplicaId voter, const Voters& voters) const;
  replica::LeaderFitness FitnessToLead(ReplicaId voter, const Voters& voters) const;
  // The rule for a leader that could also keep leading. It refuses a voter that lacks memory, unless this node does
  // too.
  bool MayTransferTo(ReplicaId voter, const Voters& voters) const;
  // Returns true unless every reachable peer among the voters has reported that it hears no quorum.
  bool PeerMayReachQuorum(const consensus::Membership& members) const;

 private:
  enum class Evidence : std::uint8_t { kCurrent, kFresh, kBestCase };

  Reachability(const PeerTable& table, Evidence evidence, std::uint64_t mark)
      : table_(table), evidence_(evidence), mark_(mark) {}

  bool Hears(ReplicaId listener, ReplicaId speaker) const;  // REQUIRES: IsUp(listener).

  const PeerTable& table_;
  const Evidence evidence_;
  const std::uint64_t mark_;
};

}  // namespace quorate::host
