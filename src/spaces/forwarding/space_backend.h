// SpaceBackend is the coord::Backend of one space on this node. It serves requests from the local replica if it can,
// and forwards them to another node otherwise.
//
// Problem: a client may connect to any node, but only some nodes have a replica of the space, and replicas move, fail
// and lag. To its clients the node must still behave like one etcd member: a write is applied at most once, reads never
// go back in time, and watches neither skip nor repeat events.
//
// Routing: SpaceRoute picks one replica and subscribes to its ForwardingServer. If that replica is local, common
// requests call it directly. All other requests become messages (wire_codec.h), which ForwardedCalls tracks until they
// are answered. The local replica gets such messages too when a request has to wait, for example because the replica is
// behind or the proposal quota is used up.
//
// The rules, and why they are safe:
//  1. A call with side effects is sent again only after a kNotHere reply. A server sends that reply only if the call
//     had no effect, so no write is applied twice. Calls without side effects are resent whenever the route changes.
//  2. Every reply carries the replica's applied index, and every call carries the highest index that this node has
//     seen. A replica that is behind that index passes a read barrier before it reads. A read therefore reflects every
//     earlier reply, and a read after a ReadBarrier is linearizable even if different replicas serve the two.
//  3. Each watch records the next revision that it needs, and restarts at that revision when the route changes
//     (space_watches.h).
//  4. The parts of a long range share a pin, which keeps their revision readable across a compaction. A forwarded part
//     names its pin by an id, and the id is cancelled when the range has ended.
//
// Failure cases:
//  - If a replica stops serving, its server replies kNotHere. The route moves to another replica, and the rejected
//    calls follow.
//  - If the remote node's link drops or the node goes silent, the route moves. Writes that were in flight fail with
//    LeaderLost, because they may have been applied.
//  - If a remote replica reports no leader for about a second, it may be partitioned, so the route tries another one.
//  - If no replica is available, calls wait for a route. At their deadline they fail with NoLeader, and had no effect.
//  - If a call was sent but no reply arrives in time, it fails with TimedOut, and may have been applied.
//  - If the space has used up its share of the node's quotas, new calls fail with TooManyRequests.
//  - If the space is gone, calls fail with SpaceDeleted.
//
// Runs on the space's strand. The route never changes during a call to a coord::Backend method.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "spaces/forwarding/space_watches.h"
#include "worker/fast_path.h"
#include "worker/main_thread_hub.h"

namespace quorate::spaces::forwarding {

class SpaceBackend final : public coord::Backend, public worker::FastPath {
 public:
  SpaceBackend(ForwardingContext& context, GroupId group) : context_(context), group_(group) {}
  ~SpaceBackend() override { *self_ = nullptr; }

  void Propose(const coord::RequestContext& context, coord::Command&& command,
               std::function<void(Result<coord::CommandOutcome>)> done) override;
  void ReadBarrier(const coord::RequestContext& context, Done done) override;
  void Read(const coord::RequestContext& context, coord::Query&& query,
            std::function<void(Result<coord::Answer>)> done) override;
  void Admit(const coord::RequestContext& context, coord::Privilege right,
             std::function<void(coord::AuthResult)> done) override;
  coord::WatchHandle Watch(const coord::RequestContext& context, coord::WatchRequest request, coord::WatchSink* sink,
                           std::function<void(Result<Revision>)> created) override {
    return watches_.Add(context, std::move(request), sink, std::move(created));
  }
  void CancelWatch(coord::WatchHandle watch) override { watches_.Cancel(watch); }
  void AskProgress(std::vector<coord::WatchHandle> watches,
                   std::function<void(std::optional<Revision>)> done) override {
    watches_.RequestProgress(watches, std::move(done));
  }
  void ResumeWatches() override;
  coord::ClusterView cluster() const override { return route_.view(); }
  void MoveLeader(const coord::RequestContext& context, ReplicaId to, Done done) override;
  // Always succeeds. If the snapshot cannot be opened, the download's first Next call reports the error.
  Result<std::unique_ptr<coord::SnapshotDownload>> OpenSnapshot(coord::SnapshotFormat format) override;
  void ReadIfSmall(coord::RequestContext context, bool serializable, coord::Query query,
                   std::function<void(SmallReadResult)> done) override;
  void ProposeIfSmall(coord::RequestContext context, coord::Command command,
                      std::function<void(SmallProposeResult)> done) override;

  // ---- Callable on the main thread, even while the space is offloaded.
  // Returns a reference that keeps this backend from being dropped as unused.
  std::shared_ptr<coord::Backend> NewReference();
  worker::Strand& strand() const { return channel_.strand(); }
  SpaceChannel& channel() { return channel_; }
  worker::MainThreadHub& hub();  // Created on first use, which precedes any offload.

  void OnMessage(NodeId node, const Bytes& message);
  void OnSilent(NodeId node);
  void OnApplied();
  void OnReplicaStopping();
  bool TrySkipTick();  // Returns true if the local replica is quiesced and idle, so that Tick may be skipped.
  bool Tick();         // Returns false if the backend has been unused for a while and may be destroyed.
  ForwardingServer& server() { return server_; }
  SpaceRoute& route() { return route_; }
  ForwardedCalls& calls() { return calls_; }

 private:
  coord::Backend* UpToDateLocalBackend() const;  // Null unless the route is local and caught up.
  void ReadLocally(coord::Backend& local, const coord::RequestContext& context, coord::Query&& query,
                   std::function<void(Result<coord::Answer>)>&& done);
  std::optional<bool> PendingWithoutForwarding(const coord::Query& query) const;
  std::uint64_t PinIdOf(const std::shared_ptr<const void>& owner);
  void CancelEndedPins();
  void Forward(MessageType type, const coord::RequestContext& context, std::string body, Done done);
  void AwaitLockTicket(const coord::RequestContext& context, const coord::Query& query,
                       std::function<void(Result<coord::Answer>)> done);
  bool PeersUnderstand(std::uint32_t level) const;
  void CancelLockWait(const coord::CancelAwaitTicket& stop);
  std::vector<coord::MemberInfo> Members() const;
  void ListMembers(std::function<void(Result<coord::Answer>)> done);
  void RecordFormerReplicaView();
  void OnRouteChanged();
  void PublishView();
  void UpdateWatchProgress();

  ForwardingContext& context_;
  const GroupId group_;
  QuotaShare request_quota_{context_.request_pool};
  QuotaShare watch_quota_{context_.watch_pool};
  SpaceChannel channel_{context_, group_, std::bind_front(&SpaceBackend::OnMessage, this)};
  ForwardingServer server_{channel_};
  SpaceRoute route_{channel_, server_, [this] { OnRouteChanged(); }};
  ForwardedCalls calls_{channel_, route_, request_quota_, watch_quota_};
  SpaceWatches watches_{context_, route_, calls_, watch_quota_};
  std::map<std::pair<coord::TicketId, std::uint64_t>, std::uint64_t> waits_;  // Call ids by ticket and listener.
  std::map<std::weak_ptr<const void>, std::uint64_t, std::owner_less<>> pin_ids_;
  std::optional<worker::MainThreadHub> hub_;
  Revision progress_revision_ = 0, progress_compact_revision_ = 0;
  std::uint64_t ticks_ = 0, last_used_tick_ = 0;
  const std::shared_ptr<SpaceBackend*> self_ = std::make_shared<SpaceBackend*>(this);  // Held by every user.
};

}  // namespace quorate::spaces::forwarding
