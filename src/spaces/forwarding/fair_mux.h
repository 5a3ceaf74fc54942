// FairMux sends messages of any size to other nodes over one PeerRouter channel. It keeps a queue for each space and
// sends chunks from the queues round-robin. A large reply of one space therefore delays neither the other spaces nor
// the consensus traffic on the same link.
//
// Runs on the main thread. Send never invokes a callback.
//
// Invariants:
//  1. The messages of one space arrive in order and at most once. None is lost unless both ends get OnNodeLost.
//  2. A link has at most kWindowBytes plus one chunk unacknowledged. Send does not limit the queues, so senders must
//     check HasCapacity or IsCongested.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <string>

#include "base/lifetime_guard.h"
#include "env/executor.h"
#include "spaces/replicas/peer_router.h"
#include "spaces/replicas/quota_pool.h"

namespace quorate::spaces::forwarding {

class FairMux final : private ChannelListener {
 public:
  static constexpr std::uint64_t kWindowBytes = 2 << 20;
  static constexpr std::uint64_t kChunkBytes = 64 << 10;

  class Receiver {
   public:
    virtual ~Receiver() = default;
    virtual void OnMessage(NodeId node, GroupId group, const Bytes& message) = 0;
    virtual void OnNodeLost(NodeId node) = 0;  // The link went down or was replaced.
    virtual void OnSilent(NodeId) {}
    virtual void OnDrained(GroupId) {}  // A queue of this space has become empty.
  };

  FairMux(PeerRouter& router, Channel channel, env::Executor& executor, Receiver& receiver);
  ~FairMux() override;

  void Send(NodeId node, GroupId group, std::string message);  // Drops the message if there is no link.
  std::uint64_t QueuedBytes(NodeId node, GroupId group) const;
  bool IsCongested(NodeId node, GroupId group) const {
    return QueuedBytes(node, group) >= kWindowBytes || !HasCapacity(node, group);
  }
  bool HasCapacity(NodeId node, GroupId group) const;  // Whether the queue is within its share of the pool.

 private:
  struct Queue {
    explicit Queue(QuotaPool& pool) : quota(pool) {}
    QuotaShare quota;
    std::list<std::string> messages;
    std::size_t sent_bytes = 0;  // Of the first message.
  };
  struct Link {
    std::map<GroupId, Queue> queues;  // No queue is empty.
    GroupId last_served;              // The round-robin position.
    std::uint64_t unacked_bytes = 0, bytes_to_ack = 0;
    std::map<GroupId, std::string> partial_messages;
  };

  void OnFrame(NodeId node, Bytes body) override;
  void OnLinkUp(NodeId node) override { OnLinkDown(node); }
  void OnLinkDown(NodeId node) override;
  void OnSilent(NodeId node) override { receiver_.OnSilent(node); }
  const Queue* Find(NodeId node, GroupId group) const;
  void ScheduleFlush();
  void Flush(NodeId node, Link& link);
  void AddChunk(Link& link, Writer* frame);

  PeerRouter& router_;
  const Channel channel_;
  env::Executor& executor_;
  Receiver& receiver_;
  QuotaPool pool_{.size = 512 << 20, .guaranteed = kChunkBytes};
  std::map<NodeId, Link> links_;
  bool flush_scheduled_ = false;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::spaces::forwarding
