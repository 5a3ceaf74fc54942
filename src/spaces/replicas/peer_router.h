// PeerRouter shares the node's peer links among all components. Frames of the system group pass through unchanged, and
// every other frame names a Channel. The router also keeps the node's peer table (host/peers/peer_table.h). For that,
// it exchanges one heartbeat per pair of nodes, which also replaces the heartbeats that quiesced groups do not send.
//
// A heartbeat may carry a host::PeerStatus. The router sends one on each new link, on each change of this node's reach
// or capacity, on each tick while either end of the link is degraded, and otherwise once a second.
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
//     the notices of older_notices.h.
//  2. A peer's link, reachability, reach and capacity change only after the hook from SetBeforeChangeHook has run. So
//     does this node's capacity.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/codec.h"
#include "coord/space/types.h"
#include "env/transport.h"
#include "host/peers/peer_table.h"

namespace quorate::spaces {

// These values are sent on the wire. Never reuse one.
enum class Channel : std::uint8_t {
  kHeartbeat = 1,  // Older builds ignore its body, so it also carries busy notices and host::PeerStatus.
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
  kCapacity = 12,  // See older_notices.h.
  kListedKeys = 13,
};

class ChannelListener {
 public:
  virtual ~ChannelListener() = default;
  virtual void OnFrame(NodeId node, Bytes body) = 0;  // In order and at most once, as in env::Transport.
  virtual void OnLinkUp(NodeId) {}
  virtual void OnLinkDown(NodeId) {}
  virtual void OnLinkRefused(NodeId) {}   // Called at most once after each loss of a link.
  virtual void OnSilent(NodeId) {}        // The link is up, but no frames arrive.
  virtual void OnReachChanged(NodeId) {}  // The peer hears other nodes than before, or is no longer silent.
};

class PeerStatusObserver {
 public:
  virtual ~PeerStatusObserver() = default;
  // Called when a peer has reported its disk or its capacity, and when a change of its link has discarded both.
  virtual void OnPeerStatus(NodeId node) = 0;
};

class PeerRouter final : public env::TransportListener {
 public:
  // This exceeds the windows of the system group and the other channels together, which would otherwise starve spaces.
  static constexpr std::uint64_t kCongestionBytes = 16 << 20;

  using Peer = host::PeerTable::Peer;

  // What to expect from a peer that has sent no host::PeerStatus.
  enum class OlderPeers : std::uint8_t {
    kNone,               // The feature level excludes version 0.9.0.
    kWithHeartbeats,     // It may run 0.9.0, in a cluster with spaces or leader placement.
    kWithoutHeartbeats,  // It may run 0.9.0, and then sends other followers only one health report a second.
  };

  // `table` must outlive the router.
  PeerRouter(env::Transport& transport, host::PeerTable& table) : transport_(transport), table_(table) {}

  void Start(env::TransportListener& system_group);         // Also starts the transport.
  void Listen(Channel channel, ChannelListener* listener);  // Null removes the listener.
  void AddObserver(PeerStatusObserver* observer) { observers_.push_back(observer); }
  void RemoveObserver(PeerStatusObserver* observer) { std::erase(observers_, observer); }
  void set_older_peers(OlderPeers older_peers) { older_peers_ = older_peers; }
  void SetBeforeChangeHook(std::function<void()> hook) { before_change_ = std::move(hook); }

  static Writer NewFrame(Channel channel, std::size_t body_bytes = 0);  // The caller appends the body.
  void Send(NodeId node, Writer frame) { Send(node, std::move(frame).TakeBytes()); }
  void Send(NodeId node, const Bytes& frame) { SendJoined(node, {}, frame); }
  void SendJoined(NodeId node, std::string_view head, const Bytes& body);
  void Tick();  // Call every host::PeerTable::kTickNs.
  // Enters this node's capacity into the table, and sends it to all peers if it has changed.
  void SetOwnCapacity(const host::NodeCapacity& capacity);
  void SetOwnDisk(const host::DiskNotice& disk) { table_.SetOwnDisk(disk); }  // The next tick sends it.
  // Tells `node` at once that this node has probed its disk after the fault with that number.
  void SendEcho(NodeId node, std::uint64_t fault_number);
  // Returns the frame that a node sends when it is alive but too busy for heartbeats (server/reactors/stall_monitor.h).
  // Older builds treat it as a heartbeat.
  static std::string BusyNotice();

  const host::PeerTable& table() const { return table_; }
  const Peer* Find(coord::NodeTag node) const { return table_.Find(node); }  // Null if the node is unknown.
  LinkId LinkOf(coord::NodeTag node) const;                                  // 0 if there is no link.
  bool IsReachable(coord::NodeTag node) const { return table_.IsReachable(node); }
  // Counts the notices on the current link. Invariant 2 does not cover this number.
  std::uint64_t BusyNoticesOf(coord::NodeTag node) const;
  // Returns true if the link's queue holds kCongestionBytes or more. Invariant 2 does not cover the result.
  bool IsCongested(coord::NodeTag node) const;
  std::uint64_t congestions() const { return congestions_; }  // How often a link became congested. Main thread only.
  const std::map<coord::NodeTag, Peer>& peers() const { return table_.all(); }

  void OnLinkUp(ReplicaId peer, LinkId link, Incarnation incarnation) override;
  void OnLinkDown(ReplicaId peer, LinkId link) override;
  void OnLinkRefused(ReplicaId peer) override;
  void OnFrame(ReplicaId peer, LinkId link, Bytes frame) override;

 private:
  // The router's own state of a link. It is reset when the link changes.
  struct Link {
    std::uint64_t ticks_since_traffic = 0;
    bool has_system_traffic = false;  // A system group frame has arrived since the last tick.
    std::uint64_t statuses_sent = 0;
    std::uint64_t status_sent_tick = 0;
    std::uint64_t sequence_received = 0;
    std::uint64_t echo = 0;                  // See host::DiskNotice.
    mutable std::uint64_t busy_notices = 0;  // Accessed atomically.
    mutable bool congested = false;          // Worker threads read it atomically.
  };

  const Link* FindLink(coord::NodeTag node) const;
  Peer& ResetPeer(NodeId node);
  void UpdateCongestion(NodeId node, const Link& link);
  bool MayBeOlder(const Peer& peer) const { return older_peers_ != OlderPeers::kNone && !peer.reach; }
  bool DetectSilence();
  void SendStatus(NodeId node);
  void BroadcastStatus();
  void OnHeartbeat(Peer& from, std::string_view body);
  void OnStatus(Peer& from, host::PeerStatus status);
  void OnOlderCapacityNotice(Peer& from, std::string_view body);
  void SetCapacity(Peer& peer, const host::NodeCapacity& capacity);
  void NotifyObservers(NodeId node);

  env::Transport& transport_;
  host::PeerTable& table_;
  env::TransportListener* system_group_ = nullptr;
  std::function<void()> before_change_ = [] {};
  std::map<Channel, ChannelListener*> listeners_;
  std::vector<PeerStatusObserver*> observers_;
  std::map<coord::NodeTag, Link> links_;
  OlderPeers older_peers_ = OlderPeers::kNone;
  bool was_degraded_ = false;  // At the last tick.
  std::uint64_t congestions_ = 0;
};

}  // namespace quorate::spaces
