// SpaceBackend: one space as this node's clients see it, wherever its copies are. What is frequent goes straight to a
// copy that is here and up to date; all else goes as a message to a desk, this node's own included.
//
// Owned by Backends, which tells it what happens. Thread rule: the space's strand. The route never changes from inside
// a call of coord::Backend.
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

  void Propose(const coord::RequestContext& context, coord::Command command,
               std::function<void(Result<coord::CommandOutcome>)> done) override;
  void ReadBarrier(const coord::RequestContext& context, Done done) override;
  void Read(const coord::RequestContext& context, coord::Query query,
            std::function<void(Result<coord::Answer>)> done) override;
  void Admit(const coord::RequestContext& context, coord::Privilege right, Done done) override;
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
  // Why it could not be opened is told by the download's first piece.
  Result<std::unique_ptr<coord::SnapshotDownload>> OpenSnapshot(coord::SnapshotFormat format) override;
  void ReadIfSmall(coord::RequestContext context, bool serializable, coord::Query query,
                   std::function<void(SmallReadResult)> done) override;
  void ProposeIfSmall(coord::RequestContext context, coord::Command command,
                      std::function<void(SmallProposeResult)> done) override;

  // ---- from the home thread, lent or not
  std::shared_ptr<coord::Backend> NewReference();
  worker::Strand& strand() const { return channel_.strand(); }
  SpaceChannel& channel() { return channel_; }
  worker::MainThreadHub& hub();  // it has one when it is lent

  void OnMessage(ReplicaId node, const Bytes& message);
  void OnSilent(ReplicaId node);
  void OnApplied();
  void OnReplicaStopping();
  bool TrySkipTick();  // through this tick: its copy here sleeps, and nothing is under way
  bool Tick();         // false: nobody has used it for a while
  ForwardingServer& server() { return server_; }
  SpaceRoute& route() { return route_; }
  ForwardedCalls& calls() { return calls_; }

 private:
  coord::Backend* UpToDateLocalBackend() const;  // the copy here, unless it is behind
  void ReadLocally(coord::Backend& local, const coord::RequestContext& context, coord::Query&& query,
                   std::function<void(Result<coord::Answer>)>&& done);
  void Forward(MessageType type, const coord::RequestContext& context, std::string body, Done done);
  void AwaitLockTicket(const coord::RequestContext& context, const coord::Query& query,
                       std::function<void(Result<coord::Answer>)> done);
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
  std::map<std::pair<coord::TicketId, std::uint64_t>, std::uint64_t> waits_;  // their calls, by ticket and listener
  std::optional<worker::MainThreadHub> hub_;
  Revision progress_revision_ = 0, progress_compact_revision_ = 0;
  std::uint64_t ticks_ = 0, last_used_tick_ = 0;
  const std::shared_ptr<SpaceBackend*> self_ = std::make_shared<SpaceBackend*>(this);  // held by all who use it
};

}  // namespace quorate::spaces::forwarding
