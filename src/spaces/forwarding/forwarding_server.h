// ForwardingServer serves forwarded requests from the local replica of one space. The requests come from other nodes
// and from this node's own SpaceBackend. See space_backend.h for the design and wire_codec.h for the messages.
//
// Runs on the space's strand.
//
// Invariants:
//  1. Each call gets at most one reply, on the link it arrived on. A kNotHere reply guarantees that the call had no
//     effect, so the sender may retry it elsewhere.
//  2. A read waits until the replica has applied the highest index that the sender has seen.
//  3. Proposals reach the replica in arrival order, and stay within the space's share of the proposal quota.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "spaces/forwarding/remote_subscriber.h"

namespace quorate::spaces::forwarding {

class ForwardingServer {
 public:
  explicit ForwardingServer(SpaceChannel& channel)
      : channel_(channel), replica_(context_.replicas.Find(channel.group())) {}
  ~ForwardingServer() { *self_ = nullptr; }

  void OnMessage(NodeId node, MessageType type, std::uint64_t id, WireCodec& in);
  void OnNodeLost(NodeId node);
  void OnDrained();
  void SetReplica(Replica* replica);  // Null when the replica stops. Disconnects all subscribers.
  void OnApplied();
  void Tick();
  void UpdateWatchProgress();  // See RemoteSubscriber::UpdateWatchProgress.

  Replica* replica() const { return replica_; }
  bool is_serving() const { return replica_ != nullptr && replica_->is_serving(); }
  coord::ClusterView view() const;  // If the replica has stopped, returns its last view.
  bool idle() const;
  // Whether queued proposals wait for quota. Quota is granted on the main thread only.
  bool waiting_for_quota() const { return waiting_for_quota_; }
  std::size_t held_count() const;

  // Reserves quota for a proposal that is submitted directly to the local replica. If this returns false, the proposal
  // must be sent to this server, which queues it.
  bool TryAcquireQuota(std::uint64_t bytes);
  void ReleaseQuota(std::uint64_t bytes);

 private:
  struct Call {
    std::shared_ptr<ForwardingServer*> server;
    NodeId node;
    LinkId link;
    std::uint64_t id = 0;
    LogIndex min_index = {};
    coord::RequestContext context = {};

    void Send(std::string message) const;
    void Reply(const Status& status, const std::string& body = {}) const;
    void Reply(const Result<coord::Answer>& result) const;
    void ReplyNotHere() const { Send(Encode(MessageType::kNotHere, id)); }
  };
  struct Proposal {
    Call call;
    coord::Command command;
    std::uint64_t bytes = 0;
  };

  bool AcceptsFrom(NodeId node) const;
  void OnCall(const Call& call, MessageType type, WireCodec& in);
  // Returns a callback that runs `on_success` if its status is ok and the replica still serves. Otherwise the callback
  // replies to the call with kNotHere or with the error.
  Done IfServing(const Call& call, std::function<void()> on_success);
  void CatchUp(const Call& call, bool barrier, Done done);
  void Propose(const Call& call, WireCodec& in);
  bool ProposeNext();
  void WaitForProposalQuota();
  void ScheduleQuotaGrant();
  static void GrantQuota(ForwardingContext& context);
  void Read(const Call& call, WireCodec& in);
  void ReadNow(const Call& call, coord::Query query);
  void AwaitLockTicket(const Call& call, coord::AwaitTicket query);
  void SendNextChunk(const Call& call, WireCodec& in);
  void BroadcastView(const coord::ClusterView& current);
  void DisconnectSubscribers();
  bool HasRemoteSubscribers() const { return subscribers_.size() > subscribers_.count(context_.space_context.self); }
  coord::Backend& backend() const { return replica_->host().backend(); }

  struct Download {
    std::unique_ptr<coord::SnapshotDownload> file;
    std::optional<Call> pending_call;
  };

  SpaceChannel& channel_;
  ForwardingContext& context_ = channel_.context();
  Replica* replica_;
  coord::ClusterView broadcast_view_;
  QuotaShare proposal_quota_{context_.proposal_pool};
  std::list<Proposal> queued_proposals_;
  bool waiting_for_quota_ = false;
  std::map<NodeId, RemoteSubscriber> subscribers_;
  // Keyed by node and download id. A download continues after its node has unsubscribed.
  std::map<std::pair<NodeId, std::uint64_t>, Download> downloads_;
  // Held by each call in flight. The destructor sets the pointer to null.
  const std::shared_ptr<ForwardingServer*> self_ = std::make_shared<ForwardingServer*>(this);
};

Status MalformedMessageError();
Status SnapshotInterruptedError();

}  // namespace quorate::spaces::forwarding
