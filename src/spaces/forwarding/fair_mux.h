// Lanes: messages of any size to other nodes, over one channel, with a lane for each space. Lanes take turns, piece by
// piece, so a large answer of one space holds up no other, nor the consensus that shares the link.
//
// Owned by Backends, and by the server's relay. Thread rule: the home thread; nothing is called from inside Send.
// Invariants:
//  1. A lane's messages arrive in order and at most once; all of them, unless both ends are told OnLost.
//  2. At most kWindowBytes and one piece are with a link's transport. What waits here is its senders' to bound.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <string>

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
    virtual void OnMessage(ReplicaId node, GroupId group, const Bytes& message) = 0;
    virtual void OnNodeLost(ReplicaId node) = 0;  // the link has gone, or is another one
    virtual void OnSilent(ReplicaId) {}
    virtual void OnDrained(GroupId) {}
  };

  FairMux(PeerRouter& router, Channel channel, env::Executor& executor, Receiver& receiver);
  ~FairMux() override;

  void Send(ReplicaId node, GroupId group, std::string message);   // dropped when there is no link
  std::uint64_t QueuedBytes(ReplicaId node, GroupId group) const;  // bytes
  bool IsCongested(ReplicaId node, GroupId group) const {
    return QueuedBytes(node, group) >= kWindowBytes || !HasCapacity(node, group);
  }
  bool HasCapacity(ReplicaId node, GroupId group) const;  // by its share of what may wait for all

 private:
  struct Queue {
    explicit Queue(QuotaPool& pool) : quota(pool) {}
    QuotaShare quota;
    std::list<std::string> messages;
    std::size_t sent_bytes = 0;  // of the first
  };
  struct Link {
    std::map<GroupId, Queue> queues;  // none is empty
    GroupId last_served;              // whose turn it was
    std::uint64_t unacked_bytes = 0, bytes_to_ack = 0;
    std::map<GroupId, std::string> partial_messages;
  };

  void OnFrame(ReplicaId node, Bytes body) override;
  void OnLinkUp(ReplicaId node) override { OnLinkDown(node); }
  void OnLinkDown(ReplicaId node) override;
  void OnSilent(ReplicaId node) override { receiver_.OnSilent(node); }
  const Queue* Find(ReplicaId node, GroupId group) const;
  void ScheduleFlush();
  void Flush(ReplicaId node, Link& link);
  void AddChunk(Link& link, Writer* frame);

  PeerRouter& router_;
  const Channel channel_;
  env::Executor& executor_;
  Receiver& receiver_;
  QuotaPool pool_{.size = 512 << 20, .guaranteed = kChunkBytes};
  std::map<ReplicaId, Link> links_;
  bool flush_scheduled_ = false;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::spaces::forwarding
