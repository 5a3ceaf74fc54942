// ForwardedCalls tracks the calls that a SpaceBackend has sent to a ForwardingServer until they are answered. If the
// space has no route, calls wait here for one. See space_backend.h for the retry rules.
//
// Runs on the space's strand. A call with side effects is sent again only after a kNotHere reply.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "spaces/forwarding/space_route.h"

namespace quorate::spaces::forwarding {

class ForwardedCalls {
 public:
  // If `status` is ok, `in` is positioned at the body of the reply.
  using Callback = std::function<void(const Status& status, WireCodec& in, NodeId from)>;
  struct Call {
    MessageType type = MessageType::kBarrier;
    coord::RequestContext context;
    std::string body;
    Callback callback;
    bool is_lock_wait = false;  // The call waits for a lock ticket and has no deadline.
    NodeId fixed_node = {};     // If set, the call goes to this node regardless of the route.
  };

  ForwardedCalls(SpaceChannel& channel, SpaceRoute& route, QuotaShare& request_quota, QuotaShare& watch_quota)
      : channel_(channel), route_(route), request_quota_(request_quota), watch_quota_(watch_quota) {}

  // Sends or queues the call and returns its id. Returns kNoId if the call is rejected. The callback never runs before
  // Add returns.
  std::uint64_t Add(Call call);
  // Completes the call with `reason`. Returns the node that the call was sent to, or 0 if there is none.
  NodeId Fail(std::uint64_t id, const Status& reason);
  void OnMessage(NodeId from, MessageType type, std::uint64_t id, WireCodec& in);
  void OnRouteChanged();
  void OnNodeLost(NodeId node);
  void Tick();
  void DropAll();  // Discards all calls without running their callbacks.
  bool empty() const { return pending_.empty(); }

 private:
  struct PendingCall : Call {
    std::uint64_t deadline_ns = 0;
    NodeId target = {};  // 0 while the call waits for a route.
    bool has_effect() const {
      return type == MessageType::kPropose || type == MessageType::kMoveLeader || type == MessageType::kSnapshotChunk;
    }
    std::uint64_t cost() const { return is_lock_wait ? 1 : kRequestOverheadBytes + body.size(); }
  };

  QuotaShare& QuotaFor(const PendingCall& call) const { return call.is_lock_wait ? watch_quota_ : request_quota_; }
  std::uint64_t DefaultDeadline() const;
  void Send(std::uint64_t id, PendingCall& call);
  NodeId Finish(std::uint64_t id, const Status& status, WireCodec& in);
  std::vector<std::uint64_t> Select(const std::function<bool(PendingCall&)>& predicate);

  SpaceChannel& channel_;
  ForwardingContext& context_ = channel_.context();
  SpaceRoute& route_;
  QuotaShare& request_quota_;
  QuotaShare& watch_quota_;
  std::map<std::uint64_t, PendingCall> pending_;
  std::uint64_t next_deadline_ns_ = UINT64_MAX;  // No call expires before this time.
};

}  // namespace quorate::spaces::forwarding
