// PeerTable holds all that a node knows about the life of its peers: the link, the last frame, whom each peer reaches,
// its disk and its capacity. Every component that asks whether a peer is alive reads this table, with its own timeout.
//
// The node owns the table, and spaces::PeerRouter writes its rows. Any frame counts as life, and PeerStatus carries
// the rest. Rows are keyed by node tag, so a query accepts a member id as well as the id of a space's replica. This
// node has no row, so it is neither linked nor reachable.
//
// Silence is counted in the router's ticks rather than in time, so a node that was stalled itself blames no peer.
//
// Belongs to the main thread. An offloaded space may read a peer's link, `silent`, reach and capacity without a lock,
// because the router reclaims all spaces before it changes one of those.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "base/ids.h"
#include "base/time_units.h"
#include "coord/cluster/types.h"
#include "coord/space/types.h"
#include "host/peers/peer_status.h"
#include "replica/group.h"

namespace quorate::host {

class PeerTable {
 public:
  static constexpr std::uint64_t kTickNs = 100 * kMillisecond;

  struct Peer {
    NodeId node;
    LinkId link = {};  // 0 if there is no link.
    Incarnation incarnation = {};
    bool refused = false;
    bool silent = false;                           // The link is up, but no frames arrive.
    std::optional<std::uint64_t> heard_tick = {};  // Of the last frame or new link. It outlasts the link.
    std::uint64_t heard_mark = 0;                  // The latest result of NewMark at that moment.

    // What the peer has said on the current link. The reach is unknown until its first PeerStatus.
    std::optional<std::set<coord::NodeTag>> reach = {};
    DiskNotice disk = {};
    std::uint64_t disk_tick = 0;  // When `disk` arrived.
    NodeCapacity capacity = {};   // Use CapacityOf, which fills in `is_reachable`.
  };

  // A peer is silent after `silent_after_ticks` without a frame.
  PeerTable(ReplicaId self, std::uint64_t silent_after_ticks) : self_(self), silent_after_ticks_(silent_after_ticks) {}
  // A peer is silent after a little more than the election timeout of `group`.
  PeerTable(ReplicaId self, const replica::GroupOptions& group);

  ReplicaId self() const { return self_; }
  bool IsSelf(coord::NodeTag node) const { return coord::IsSameNode(node, self_); }
  const Peer* Find(coord::NodeTag node) const;  // Null if the node is unknown.
  const std::map<coord::NodeTag, Peer>& all() const { return peers_; }

  bool IsLinked(coord::NodeTag node) const;
  bool IsReachable(coord::NodeTag node) const;  // True if the node is linked and not silent.
  std::set<ReplicaId> Linked() const;           // Returns member ids.
  std::set<ReplicaId> Reachable() const;        // Returns member ids.
  // Returns for how long nothing has arrived from `node`, in whole ticks. A member that was never heard counts from
  // when it became a member.
  std::uint64_t SilenceNs(coord::NodeTag node) const;
  // Like IsReachable, with the caller's own timeout.
  bool IsHeardWithin(coord::NodeTag node, std::uint64_t timeout_ns) const {
    return IsLinked(node) && SilenceNs(node) < timeout_ns;
  }

  // These two also answer for this node. A peer's disk notice expires after a second.
  DiskNotice DiskOf(coord::NodeTag node) const;
  NodeCapacity CapacityOf(coord::NodeTag node) const;

  // Returns a new mark. The `heard_mark` of a peer reaches it with the peer's next frame.
  std::uint64_t NewMark() { return ++mark_; }
  // Notes the current members, for SilenceNs.
  void SetMembers(const std::vector<coord::MemberInfo>& members);

  // ---- For the router
  Peer& RowOf(NodeId node) { return peers_.try_emplace(node, Peer{node}).first->second; }
  void RecordLife(Peer& peer) const;
  void AdvanceTick() { ++tick_; }
  void SetOwnDisk(const DiskNotice& disk) { own_disk_ = disk; }
  void SetOwnCapacity(const NodeCapacity& capacity) { own_capacity_ = capacity; }
  PeerStatus OwnStatus() const;  // Without the sequence number and the echo, which belong to a link.
  std::uint64_t tick() const { return tick_; }
  std::uint64_t silent_after_ticks() const { return silent_after_ticks_; }

 private:
  const ReplicaId self_;
  const std::uint64_t silent_after_ticks_;
  std::map<coord::NodeTag, Peer> peers_;
  std::map<coord::NodeTag, std::uint64_t> member_since_tick_;
  DiskNotice own_disk_;
  NodeCapacity own_capacity_{.is_reachable = true};
  std::uint64_t tick_ = 0;
  std::uint64_t mark_ = 0;
};

}  // namespace quorate::host
