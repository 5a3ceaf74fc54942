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

#include "spaces/forwarding/calls.h"

namespace quorate::fleet::remote {

class Watches {
 public:
  Watches(ForwardingContext& context, Route& route, Calls& calls, Share& share)
      : context_(context), route_(route), calls_(calls), share_(share) {}
  ~Watches();

  // As coord::Backend's. Without a route a new watch waits for one; in a deleted space it hears nothing more.
  coord::WatchHandle Add(const coord::RequestContext& context, coord::WatchRequest request, coord::WatchSink* sink,
                         std::function<void(Result<Revision>)> created);
  void Cancel(coord::WatchHandle handle);
  void RequestProgress(const std::vector<coord::WatchHandle>& handles, std::function<void(std::optional<Revision>)> done);
  void Wake();  // those that rest, if they can take

  void OnRoute();
  void OnMessage(MessageType type, std::uint64_t id, Wire& in, std::size_t bytes);  // from the route's node
  void Mark();                                                             // by the copy here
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
    void Reach(Revision revision);

    Watches* all = nullptr;
    coord::WatchHandle handle = 0;
    coord::WatchRequest request;
    coord::WatchSink* sink = nullptr;
    std::unique_ptr<Creation> creation;  // until a copy has let it begin
    std::uint64_t at = 0;                // its handle at the hub here, or its id at another node; 0: nowhere
    std::uint64_t unacked_bytes = 0;       // that the other node was not told of
    bool begun = false;                  // there
  };

  void Begin(Watch& watch);
  void OnBegun(Watch& watch, const Status& status, Revision revision);
  void OnEvents(Watch& watch, Wire& in, std::size_t bytes);
  void Withdraw(Watch& watch);

  ForwardingContext& context_;
  Route& route_;
  Calls& calls_;
  Share& share_;
  Replica* here_ = nullptr;  // whose hub has them
  std::map<coord::WatchHandle, Watch> watches_;
  std::map<std::uint64_t, Watch*> away_;  // by id
  std::set<coord::WatchHandle> resting_;
};

}  // namespace quorate::fleet::remote
