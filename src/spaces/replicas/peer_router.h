// PeerRouter shares the node's peer links among all components. Frames of the system group pass through unchanged, and
// every other frame names a Channel. The router also exchanges one heartbeat per pair of nodes, which replaces the
// heartbeats that quiesced groups do not send.
//
// Each group limits the bytes that it has in flight, but the limits of hundreds of groups add up to more than a link's
// queue can hold. If the queue overflowed, the link would close, and all groups would send again on the next link. The
// router therefore marks a link with a long queue as congested. Spaces then hold back their entries and snapshots until
// the queue has shrunk. The system group ignores congestion.
//
// It is the only listener of the node's transport, and runs on the main thread. Offloaded spaces may call the const
// methods to look up peers and their reachability.
//
// Invariants:
//  1. A node without spaces sends an older build only heartbeats, the first frame of ReplicaAuditor on each link, and
//     the notices of CapacityMonitor.
//  2. A peer's link and reachability change only after the hook from SetBeforeChangeHook has run.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "base/bytes.h"
#include "base/codec.h"
#include "coord/space/types.h"
#include "env/transport.h"

namespace quorate::spaces {

// These values are sent on the wire. Never reuse one.
enum class Channel : std::uint8_t {
  kHeartbeat = 1,  // Older builds ignore its body, so it also carries busy notices and those of DiskMonitor.
  kReplicas = 2,
  kStatus = 3,
  kForwarding = 4,
  kTransactions = 5,
  kBackups = 6,
  kRelay = 7,
  kAudit = 8,
  kTraffic = 9,
  kHistory = 10,
  kAgents = 11,
  kCapacity = 12
};

class ChannelListener {
 public:
  virtual ~ChannelListener() = default;
  virtual void OnFrame(NodeId node, Bytes body) = 0;  // In order and at most once, as in env::Transport.
  virtual void OnLinkUp(NodeId) {}
  virtual void OnLinkDown(NodeId) {}
  virtual void OnLinkRefused(NodeId) {}  // Called at most once after each loss of a link.
  virtual void OnSilent(NodeId) {}       // The link is up, but no frames arrive.
};

class PeerRouter final : public env::TransportListener {
 public:
  // This exceeds the windows of the system group and the other channels together, which would otherwise starve spaces.
  static constexpr std::uint64_t kCongestionBytes = 16 << 20;

  struct Peer {
    NodeId node;
    LinkId link = {};  // 0 if there is no link.
    Incarnation incarnation = {};
    bool refused = false;
    bool silent = false;
    std::uint64_t heartbeats_missed = 0;
    std::uint64_t ticks_since_traffic = 0;
    bool has_system_traffic = false;         // A system group frame has arrived since the last heartbeat tick.
    mutable std::uint64_t busy_notices = 0;  // Counted per link. Accessed atomically.
    mutable bool congested = false;          // Worker threads read it atomically.
  };

  // A peer is considered silent after `silent_after` calls to TickHeartbeats without a frame from it.
  PeerRouter(env::Transport& transport, std::uint64_t silent_after)
      : transport_(transport), silent_after_(silent_after) {}

  void Start(env::TransportListener& system_group);         // Also starts the transport.
  void Listen(Channel channel, ChannelListener* listener);  // Null removes the listener.
  void SetBeforeChangeHook(std::function<void()> hook) { before_change_ = std::move(hook); }

  static Writer NewFrame(Channel channel, std::size_t body_bytes = 0);  // The caller appends the body.
  void Send(NodeId node, Writer frame) { Send(node, std::move(frame).TakeBytes()); }
  void Send(NodeId node, Bytes frame);
  void TickHeartbeats();
  // Returns the frame that a node sends when it is alive but too busy for heartbeats (server/reactors/stall_monitor.h).
  // Older builds treat it as a heartbeat.
  static std::string BusyNotice();

  const Peer* Find(coord::NodeTag node) const;  // Null if the node is unknown.
  LinkId LinkOf(coord::NodeTag node) const;     // 0 if there is no link.
  bool IsReachable(coord::NodeTag node) const;  // True if the node is linked and not silent.
  // Counts the notices on the current link. Invariant 2 does not cover this number.
  std::uint64_t BusyNoticesOf(coord::NodeTag node) const;
  // Returns true if the link's queue holds kCongestionBytes or more. Invariant 2 does not cover the result.
  bool IsCongested(coord::NodeTag node) const;
  std::uint64_t congestions() const { return congestions_; }  // How often a link became congested. Main thread only.
  const std::map<coord::NodeTag, Peer>& peers() const { return peers_; }

  void OnLinkUp(ReplicaId peer, LinkId link, Incarnation incarnation) override;
  void OnLinkDown(ReplicaId peer, LinkId link) override;
  void OnLinkRefused(ReplicaId peer) override;
  void OnFrame(ReplicaId peer, LinkId link, Bytes frame) override;

 private:
  Peer& PeerOf(NodeId node) { return peers_.try_emplace(node, Peer{node}).first->second; }
  void UpdateCongestion(const Peer& peer);

  env::Transport& transport_;
  const std::uint64_t silent_after_;
  env::TransportListener* system_group_ = nullptr;
  std::function<void()> before_change_ = [] {};
  std::map<Channel, ChannelListener*> listeners_;
  std::map<coord::NodeTag, Peer> peers_;
  std::uint64_t congestions_ = 0;
};

}  // namespace quorate::spaces
