// Desk: where one space's copy on this node answers what is passed on to it (wire.h), by other nodes and by this one.
//
// Owned by SpaceBackend. Thread rule: the space's strand.
// Invariants:
//  1. A call is answered once, and only over the link that it came by. "Not here" means that it had no effect.
//  2. Nothing is read from a state older than what its asker has seen.
//  3. Proposals reach the copy in the order in which they came, and within the space's share.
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

  void OnMessage(ReplicaId node, MessageType type, std::uint64_t id, WireCodec& in);
  void OnNodeLost(ReplicaId node);
  void OnDrained();
  void SetReplica(Replica* replica);  // null: it ends
  void OnApplied();
  void Tick();
  void UpdateWatchProgress();  // as Guest's

  Replica* replica() const { return replica_; }
  bool is_serving() const { return replica_ != nullptr && replica_->is_serving(); }
  coord::ClusterView view() const;  // of a copy that has ended, its last
  bool idle() const;
  bool waiting_for_quota() const { return waiting_for_quota_; }  // proposals wait for room, which is handed out at home
  std::size_t held_count() const;

  // For who proposes to the copy without a message. False: it has to wait, here.
  bool TryAcquireQuota(std::uint64_t bytes);
  void ReleaseQuota(std::uint64_t bytes);

 private:
  struct Call {
    std::shared_ptr<ForwardingServer*> server;
    ReplicaId node;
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

  void OnCall(const Call& call, MessageType type, WireCodec& in);
  // `then` runs while the copy is there.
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
  std::map<ReplicaId, RemoteSubscriber> subscribers_;
  std::map<std::pair<ReplicaId, std::uint64_t>, Download> downloads_;  // they go on when their node has left
  const std::shared_ptr<ForwardingServer*> self_ =
      std::make_shared<ForwardingServer*>(this);  // held by what is under way
};

Status MalformedMessageError();
Status SnapshotInterruptedError();

}  // namespace quorate::spaces::forwarding
