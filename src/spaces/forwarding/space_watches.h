// SpaceWatches holds the watches of this node's clients in one space. Each watch records the next revision that it
// needs. When the route changes, the watch restarts at that revision on the new replica.
//
// Runs on the space's strand. Invariants, in addition to those of coord/watch.h:
//  1. A watch gets a new id each time it starts on a remote node. Messages for an old id are dropped.
//  2. No events are buffered for a full sink. Its watch is paused at its position until the sink has capacity.
//  3. The position of a watch without events also advances (UpdateWatchProgress). Otherwise the position might already
//     be compacted when the watch restarts.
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

  // Implements coord::Backend::Watch. If there is no route, the new watch waits for one. If the space is deleted later,
  // the watch receives nothing further.
  coord::WatchHandle Add(const coord::RequestContext& context, coord::WatchRequest request, coord::WatchSink* sink,
                         std::function<void(Result<Revision>)> created);
  void Cancel(coord::WatchHandle handle);
  void RequestProgress(const std::vector<coord::WatchHandle>& handles,
                       std::function<void(std::optional<Revision>)> done);
  void ResumePaused();  // Restarts the paused watches whose sinks have capacity.

  void OnRouteChanged();
  void OnMessage(MessageType type, std::uint64_t id, WireCodec& in, std::size_t bytes);  // From the route's node.
  void UpdateWatchProgress();  // Advances the synced watches to the local replica's revision.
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
    std::unique_ptr<Creation> creation;  // Null once a replica has accepted the watch.
    std::uint64_t upstream_id = 0;       // The local watch handle or the remote id; 0 if not running.
    std::uint64_t unacked_bytes = 0;     // Bytes of events not yet acknowledged to the remote node.
    bool started = false;                // The replica has confirmed the start.
  };

  void StartUpstream(Watch& watch);
  void OnStarted(Watch& watch, const Status& status, Revision revision);
  void OnEvents(Watch& watch, WireCodec& in, std::size_t bytes);
  void StopUpstream(Watch& watch);

  ForwardingContext& context_;
  SpaceRoute& route_;
  ForwardedCalls& calls_;
  QuotaShare& quota_;
  Replica* local_replica_ = nullptr;  // The replica that runs the watches, if it is local.
  std::map<coord::WatchHandle, Watch> watches_;
  std::map<std::uint64_t, Watch*> remote_watches_;  // Keyed by upstream_id.
  std::set<coord::WatchHandle> paused_;
};

}  // namespace quorate::spaces::forwarding
