// Calls: what a space's backend has passed on to a desk, or will when it has a route, until the answer comes.
//
// Owned by SpaceBackend. Thread rule: the space's strand; nobody is told from inside Add.
// Invariant: what has an effect is sent again only after "not here". When its node is lost it may have happened; when
// it never had a route it certainly has not.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "spaces/forwarding/space_route.h"

namespace quorate::spaces::forwarding {

class ForwardedCalls {
 public:
  // With an ok status, `in` has what was asked for.
  using Callback = std::function<void(const Status& status, WireCodec& in, ReplicaId from)>;
  struct Call {
    MessageType type = MessageType::kBarrier;
    coord::RequestContext context;
    std::string body;
    Callback callback;
    bool is_lock_wait = false;  // for a ticket: however long that takes
    ReplicaId fixed_node = {};  // whatever the route is
  };

  ForwardedCalls(SpaceChannel& channel, SpaceRoute& route, QuotaShare& request_quota, QuotaShare& watch_quota)
      : channel_(channel), route_(route), request_quota_(request_quota), watch_quota_(watch_quota) {}

  std::uint64_t Add(Call call);
  // Tells `why`, and returns the node that has the call, if one does.
  ReplicaId Fail(std::uint64_t id, const Status& reason);
  void OnMessage(ReplicaId from, MessageType type, std::uint64_t id, WireCodec& in);
  void OnRouteChanged();
  void OnNodeLost(ReplicaId node);
  void Tick();
  void DropAll();  // all, and nobody is told
  bool empty() const { return pending_.empty(); }

 private:
  struct PendingCall : Call {
    std::uint64_t deadline_ns = 0;
    ReplicaId target = {};  // 0: it waits for a route
    bool has_effect() const {
      return type == MessageType::kPropose || type == MessageType::kMoveLeader || type == MessageType::kSnapshotChunk;
    }
    std::uint64_t cost() const { return is_lock_wait ? 1 : kRequestOverheadBytes + body.size(); }
  };

  QuotaShare& QuotaFor(const PendingCall& call) const { return call.is_lock_wait ? watch_quota_ : request_quota_; }
  std::uint64_t DefaultDeadline() const;
  void Send(std::uint64_t id, PendingCall& call);
  ReplicaId Finish(std::uint64_t id, const Status& status, WireCodec& in);
  std::vector<std::uint64_t> Select(const std::function<bool(PendingCall&)>& predicate);

  SpaceChannel& channel_;
  ForwardingContext& context_ = channel_.context();
  SpaceRoute& route_;
  QuotaShare& request_quota_;
  QuotaShare& watch_quota_;
  std::map<std::uint64_t, PendingCall> pending_;
  std::uint64_t next_deadline_ns_ = UINT64_MAX;  // none is due before
};

}  // namespace quorate::spaces::forwarding
