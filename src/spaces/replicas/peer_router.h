// Router: the node's links, for all that use them. Group 1 gets its frames as they came; every other frame names a
// channel. One heartbeat for each pair of nodes stands for those that sleeping groups do not send.
//
// Owned by Fleet; the one listener of the node's transport. Thread rule: the home thread; spaces that are lent may ask
// who the peers are, and whether they are heard.
// Invariants:
//  1. A node without spaces sends an older build only busy notices and the first frame of ReplicaAuditor on each link.
//  2. The answers to those questions change only after BeforeChange's function was called.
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

// On the wire: never used for anything else.
enum class Channel : std::uint8_t {
  kHeartbeat = 1,
  kReplicas = 2,
  kStatus = 3,
  kForwarding = 4,
  kTransactions = 5,
  kBackups = 6,
  kRelay = 7,
  kAudit = 8
};

class ChannelListener {
 public:
  virtual ~ChannelListener() = default;
  virtual void OnFrame(ReplicaId node, Bytes body) = 0;  // in order and at most once, as env::Transport's
  virtual void OnLinkUp(ReplicaId) {}
  virtual void OnLinkDown(ReplicaId) {}
  virtual void OnLinkRefused(ReplicaId) {}  // once after a link has gone
  virtual void OnSilent(ReplicaId) {}       // the link is there, and nothing comes
};

class PeerRouter final : public env::TransportListener {
 public:
  struct Peer {
    ReplicaId node;
    LinkId link = {};  // 0 = none
    Incarnation incarnation = {};
    bool refused = false;
    bool silent = false;
    std::uint64_t heartbeats_missed = 0;
    std::uint64_t ticks_since_traffic = 0;
    bool has_system_traffic = false;         // in group 1, since the last beat
    mutable std::uint64_t busy_notices = 0;  // on this link; accessed atomically
  };

  // A node is silent when this one has beaten `silent_after` times without hearing it.
  PeerRouter(env::Transport& transport, std::uint64_t silent_after)
      : transport_(transport), silent_after_(silent_after) {}

  void Start(env::TransportListener& system_group);         // and the transport
  void Listen(Channel channel, ChannelListener* listener);  // null: nobody does any more
  void SetBeforeChangeHook(std::function<void()> hook) { before_change_ = std::move(hook); }

  static Writer NewFrame(Channel channel, std::size_t body_bytes = 0);  // the body is written behind it
  void Send(ReplicaId node, Writer frame) { transport_.Send(node, Bytes(std::move(frame).Take())); }
  void TickHeartbeats();
  // The frame by which a node says that it is alive but has no time for heartbeats (server/reactors/stall_monitor.h).
  // Older builds take it for a heartbeat.
  static std::string BusyNotice();

  const Peer* Find(ReplicaId node_or_replica) const;  // null: never met
  LinkId LinkOf(ReplicaId node_or_replica) const;     // 0: none
  bool IsReachable(ReplicaId node_or_replica) const;  // linked, and not silent
  // Counts the notices on the current link. Invariant 2 does not cover this number.
  std::uint64_t BusyNoticesOf(ReplicaId node_or_replica) const;
  const std::map<coord::NodeTag, Peer>& peers() const { return peers_; }

  void OnLinkUp(ReplicaId peer, LinkId link, Incarnation incarnation) override;
  void OnLinkDown(ReplicaId peer, LinkId link) override;
  void OnLinkRefused(ReplicaId peer) override;
  void OnFrame(ReplicaId peer, LinkId link, Bytes frame) override;

 private:
  Peer& PeerOf(ReplicaId node) { return peers_.try_emplace(coord::NodeTagOf(node), Peer{node}).first->second; }

  env::Transport& transport_;
  const std::uint64_t silent_after_;
  env::TransportListener* system_group_ = nullptr;
  std::function<void()> before_change_ = [] {};
  std::map<Channel, ChannelListener*> listeners_;
  std::map<coord::NodeTag, Peer> peers_;
};

}  // namespace quorate::spaces
