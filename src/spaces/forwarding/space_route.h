// Route: which copy of a space this node asks, and what it has seen of the space. The copy here is best, then the
// leader's, then any that is wanted, then one that is leaving. A better one is asked to take this node as its guest
// before the present one is left.
//
// Owned by SpaceBackend. Thread rule: the space's strand; another copy is looked for at home only.
// Invariant: seen() covers all that a client here was told by another copy than the present one. So to its clients a
// node is one member, whose state never goes back.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>

#include "spaces/forwarding/forwarding_server.h"

namespace quorate::spaces::forwarding {

class SpaceRoute {
 public:
  SpaceRoute(SpaceChannel& channel, ForwardingServer& server, std::function<void()> on_change)
      : channel_(channel), server_(server), on_change_(std::move(on_change)) {}

  ReplicaId node() const { return node_; }  // 0: there is none now
  Replica* local_replica() const { return node_ == context_.space_context.self ? server_.replica() : nullptr; }
  bool deleted() const { return deleted_; }
  bool steady() const { return node_ && !candidate_ && !barrier_in_flight_; }
  LogIndex seen_index() const;
  Revision seen_revision() const { return seen_revision_; }
  coord::ClusterView view() const;
  void Send(ReplicaId to, std::string message) const { channel_.SendToServer(to, std::move(message)); }
  bool HasCapacity() const { return channel_.HasCapacity(node_); }

  void Refresh();
  void OnTableChanged();
  void Tick();
  void RecordView(ReplicaId from, const coord::ClusterView& view);
  void OnView(ReplicaId from, const coord::ClusterView& view);
  void Avoid(ReplicaId node);  // for a while: it has refused, or does not answer
  void OnRefused(ReplicaId node);
  void Unsubscribe();

 private:
  ReplicaId ChooseNode(const coord::Space* row) const;
  void SwitchTo(ReplicaId node);
  void CheckWhetherDeleted();

  SpaceChannel& channel_;
  ForwardingContext& context_ = channel_.context();
  const GroupId group_ = channel_.group();
  ForwardingServer& server_;
  const std::function<void()> on_change_;
  ReplicaId node_, candidate_;
  std::set<ReplicaId> avoided_;
  ReplicaId retry_next_tick_;  // one of them, until the next tick only
  coord::ClusterView view_;    // as node_ said last
  LogIndex seen_index_;
  Revision seen_revision_ = 0;
  std::uint64_t ticks_ = 0, candidate_ticks_ = 0, leaderless_ticks_ = 0;
  bool table_is_current_ = false;  // it has come so far that it names the space if there is one
  bool barrier_in_flight_ = false;
  bool deleted_ = false;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::spaces::forwarding
