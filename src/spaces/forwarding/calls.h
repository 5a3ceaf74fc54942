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

#include "spaces/forwarding/route.h"

namespace quorate::fleet::remote {

class Calls {
 public:
  // With an ok status, `in` has what was asked for.
  using Callback = std::function<void(const Status& status, Wire& in, ReplicaId from)>;
  struct Call {
    MessageType type = MessageType::kBarrier;
    coord::RequestContext context;
    std::string body;
    Callback callback;
    bool waits = false;   // for a ticket: however long that takes
    ReplicaId only = {};  // whatever the route is
  };

  Calls(SpaceChannel& channel, Route& route, Share& request_quota, Share& watches)
      : channel_(channel), route_(route), request_quota_(request_quota), watches_(watches) {}

  std::uint64_t Add(Call call);
  // Tells `why`, and returns the node that has the call, if one does.
  ReplicaId End(std::uint64_t id, const Status& why);
  void OnMessage(ReplicaId from, MessageType type, std::uint64_t id, Wire& in);
  void OnRoute();
  void OnLost(ReplicaId node);
  void Tick();
  void Forget();  // all, and nobody is told
  bool empty() const { return open_.empty(); }

 private:
  struct Open : Call {
    std::uint64_t due_ns = 0;
    ReplicaId at = {};  // 0: it waits for a route
    bool has_effect() const { return type == MessageType::kPropose || type == MessageType::kMoveLeader || type == MessageType::kPiece; }
    std::uint64_t weight() const { return waits ? 1 : kRequestBytes + body.size(); }
  };

  Share& ShareOf(const Open& call) const { return call.waits ? watches_ : request_quota_; }
  std::uint64_t DefaultDue() const;
  void Send(std::uint64_t id, Open& call);
  ReplicaId Finish(std::uint64_t id, const Status& status, Wire& in);
  std::vector<std::uint64_t> Select(const std::function<bool(Open&)>& which);

  SpaceChannel& channel_;
  ForwardingContext& context_ = channel_.context();
  Route& route_;
  Share& request_quota_;
  Share& watches_;
  std::map<std::uint64_t, Open> open_;
  std::uint64_t next_due_ns_ = UINT64_MAX;  // none is due before
};

}  // namespace quorate::fleet::remote
