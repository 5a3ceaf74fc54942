// SpaceRoute chooses the replica to which this node sends the requests of one space. It prefers the local replica, then
// the leader, then any other desired replica, and last a replica that is leaving. It switches to a remote replica only
// after that replica has accepted its subscription.
//
// seen_index() covers every reply that an earlier replica gave to this node's clients, so the state that they see never
// goes backwards (see space_backend.h).
//
// Runs on the space's strand. Choosing another replica needs the space table, so it happens on the main thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>

#include "base/lifetime_guard.h"
#include "spaces/forwarding/forwarding_server.h"

namespace quorate::spaces::forwarding {

class SpaceRoute {
 public:
  SpaceRoute(SpaceChannel& channel, ForwardingServer& server, std::function<void()> on_change)
      : channel_(channel), server_(server), on_change_(std::move(on_change)) {}

  NodeId node() const { return node_; }  // 0 if there is no route.
  Replica* local_replica() const { return node_ == context_.space_context.self ? server_.replica() : nullptr; }
  bool deleted() const { return deleted_; }
  bool steady() const { return node_ && !candidate_ && !barrier_in_flight_; }
  LogIndex seen_index() const;
  Revision seen_revision() const { return seen_revision_; }
  coord::ClusterView view() const;
  void Send(NodeId to, std::string message) const { channel_.SendToServer(to, std::move(message)); }
  bool HasCapacity() const { return channel_.HasCapacity(node_); }

  // Looks for the best replica, and subscribes to it if it is not the current one.
  void Refresh();
  void OnTableChanged();
  void Tick();
  void RecordView(NodeId from, const coord::ClusterView& view);
  void OnView(NodeId from, const coord::ClusterView& view);
  void Avoid(NodeId node);  // Routes around a node that refused or is silent, for up to a second.
  void OnRefused(NodeId node);
  void Unsubscribe();

 private:
  NodeId ChooseNode(const coord::Space* row) const;
  void SwitchTo(NodeId node);
  void CheckWhetherDeleted();

  SpaceChannel& channel_;
  ForwardingContext& context_ = channel_.context();
  const GroupId group_ = channel_.group();
  ForwardingServer& server_;
  const std::function<void()> on_change_;
  NodeId node_, candidate_;
  std::set<NodeId> avoided_;
  NodeId retry_next_tick_;   // An avoided node that is tried again at the next tick.
  coord::ClusterView view_;  // The last view that node_ reported.
  LogIndex seen_index_;
  Revision seen_revision_ = 0;
  std::uint64_t ticks_ = 0, candidate_ticks_ = 0, leaderless_ticks_ = 0;
  bool table_is_current_ = false;  // If true, a missing row means that the space was deleted.
  bool barrier_in_flight_ = false;
  bool deleted_ = false;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::spaces::forwarding
