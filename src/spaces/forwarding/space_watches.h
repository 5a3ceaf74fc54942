// Watches: those of this node's clients in one space. Each knows the revision that it needs next, and begins anew there
// at whichever copy the route leads to.
//
// Owned by SpaceBackend. Thread rule: the space's strand. Invariants, besides those of coord/watch.h:
//  1. Each beginning at another node has a new id; what comes under a former one is dropped.
//  2. Nothing is kept for a sink that cannot take: its watch rests, with its position, until it can.
//  3. A watch without events moves on too (Mark), or it would find its position compacted at the next copy.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "spaces/forwarding/forwarded_calls.h"

namespace quorate::spaces::forwarding {

class SpaceWatches {
 public:
  SpaceWatches(ForwardingContext& context, SpaceRoute& route, ForwardedCalls& calls, QuotaShare& quota)
      : context_(context), route_(route), calls_(calls), quota_(quota) {}
  ~SpaceWatches();

  // As coord::Backend's. Without a route a new watch waits for one; in a deleted space it hears nothing more.
  coord::WatchHandle Add(const coord::RequestContext& context, coord::WatchRequest request, coord::WatchSink* sink,
                         std::function<void(Result<Revision>)> created);
  void Cancel(coord::WatchHandle handle);
  void RequestProgress(const std::vector<coord::WatchHandle>& handles,
                       std::function<void(std::optional<Revision>)> done);
  void ResumePaused();  // those that rest, if they can take

  void OnRouteChanged();
  void OnMessage(MessageType type, std::uint64_t id, WireCodec& in, std::size_t bytes);  // from the route's node
  void UpdateWatchProgress();                                                            // by the copy here
  bool empty() const { return watches_.empty(); }

 private:
  struct Creation {
    coord::RequestContext context;
    std::function<void(Result<Revision>)> created;
  };
  struct Watch final : coord::WatchSink {
    void OnEvents(std::int64_t id, Revision revision, std::vector<coord::WatchEvent> events) override;
    void OnCompacted(std::int64_t id, Revision compact_revision) override;
    bool CanTake() const override { return sink->CanTake(); }
    void AdvancePast(Revision revision);

    SpaceWatches* owner = nullptr;
    coord::WatchHandle handle = 0;
    coord::WatchRequest request;
    coord::WatchSink* sink = nullptr;
    std::unique_ptr<Creation> creation;  // until a copy has let it begin
    std::uint64_t upstream_id = 0;       // its handle at the hub here, or its id at another node; 0: nowhere
    std::uint64_t unacked_bytes = 0;     // that the other node was not told of
    bool started = false;                // there
  };

  void StartUpstream(Watch& watch);
  void OnStarted(Watch& watch, const Status& status, Revision revision);
  void OnEvents(Watch& watch, WireCodec& in, std::size_t bytes);
  void StopUpstream(Watch& watch);

  ForwardingContext& context_;
  SpaceRoute& route_;
  ForwardedCalls& calls_;
  QuotaShare& quota_;
  Replica* local_replica_ = nullptr;  // whose hub has them
  std::map<coord::WatchHandle, Watch> watches_;
  std::map<std::uint64_t, Watch*> remote_watches_;  // by id
  std::set<coord::WatchHandle> paused_;
};

}  // namespace quorate::spaces::forwarding
