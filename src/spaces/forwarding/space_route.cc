#include "spaces/forwarding/space_route.h"

#include <algorithm>
#include <utility>

#include "base/bug.h"
#include "base/check.h"

namespace quorate::spaces::forwarding {
namespace {

constexpr std::uint64_t kTimeoutTicks = 10;

}  // namespace

LogIndex SpaceRoute::seen_index() const {
  return QUORATE_BUG(spaces_read_uses_another_replicas_barrier) ? LogIndex() : seen_index_;
}

coord::ClusterView SpaceRoute::view() const {
  coord::ClusterView view = local_replica() != nullptr ? server_.view() : view_;
  view.cluster = ClusterId(group_.value);
  view.self = MemberIdOf(context_.space_context.self);
  view.revision = std::max(view.revision, seen_revision_);
  // Without a current view, assume that auth is enabled. Each call is then authorized by a replica.
  view.auth_enabled = view.auth_enabled || !node_ || view.applied < seen_index_;
  return view;
}

void SpaceRoute::RecordView(NodeId from, const coord::ClusterView& view) {
  seen_index_ = std::max(seen_index_, view.applied);
  seen_revision_ = std::max(seen_revision_, view.revision);
  if (from == node_) view_ = view;
}

void SpaceRoute::OnView(NodeId from, const coord::ClusterView& view) {
  if (from != node_ && from != candidate_) return Send(from, Encode(MessageType::kUnsubscribe, kNoId));
  if (from != node_) SwitchTo(from);
  RecordView(from, view);
}

NodeId SpaceRoute::ChooseNode(const coord::Space* row) const {
  CHECK(!channel_.strand().offloaded());
  const SpaceContext& space_context = context_.space_context;
  const auto eligible = [&](NodeId node) {
    return node && !avoided_.contains(node) &&
           (node == space_context.self ? server_.is_serving() : space_context.IsReachable(node));
  };
  if (row == nullptr) return eligible(space_context.self) ? space_context.self : NodeId();  // The table is stale.
  if (row->phase == coord::Space::Phase::kRestoring) return {};
  // A read replica serves only its own node. Other nodes forward to a voter, which may be much nearer to them.
  if (coord::ReplicaOnNode(space_context.self, row->readers) && eligible(space_context.self)) return space_context.self;
  for (const std::vector<ReplicaId>* replicas : {&row->desired, &row->leaving}) {
    for (const NodeId node : {space_context.self, candidate_, NodeIdOf(view_.leader), node_}) {
      if (coord::ReplicaOnNode(node, *replicas) && eligible(node)) return node;
    }
    // Rotate the starting position. Otherwise the first two replicas could be tried in turn forever.
    for (std::size_t i = 0; i < replicas->size(); ++i) {
      const NodeId node = space_context.NodeOf((*replicas)[(i + ticks_ / kTimeoutTicks) % replicas->size()]);
      if (eligible(node)) return node;
    }
  }
  return {};
}

void SpaceRoute::Refresh() {
  if (deleted_) return;
  if (channel_.strand().offloaded()) return channel_.strand().ReturnToMain();  // The next tick refreshes the route.
  const coord::Space* row = context_.space_context.table().Find(group_);
  table_is_current_ = table_is_current_ || row != nullptr;
  if (!table_is_current_) CheckWhetherDeleted();
  deleted_ = row == nullptr ? table_is_current_ : row->phase == coord::Space::Phase::kForceDeleting;
  if (deleted_) return SwitchTo({});
  const NodeId best = ChooseNode(row);
  if (!best || best == node_ || best == candidate_) return;
  candidate_ = best;
  candidate_ticks_ = 0;
  Send(best, Encode(MessageType::kSubscribe, kNoId));
  if (best == context_.space_context.self) SwitchTo(best);
}

void SpaceRoute::OnTableChanged() {
  avoided_.clear();
  Refresh();
}

void SpaceRoute::CheckWhetherDeleted() {
  if (std::exchange(barrier_in_flight_, true)) return;
  context_.space_context.system_group.backend().ReadBarrier({}, lifetime_.Guard([this](const Status& status) {
    barrier_in_flight_ = false;
    if (!status.ok()) return;
    table_is_current_ = true;
    Refresh();
  }));
}

void SpaceRoute::Unsubscribe() {
  if (node_ == context_.space_context.self) RecordView(node_, server_.view());
  if (node_) Send(std::exchange(node_, {}), Encode(MessageType::kUnsubscribe, kNoId));
}

void SpaceRoute::SwitchTo(NodeId node) {
  Unsubscribe();
  node_ = node;
  candidate_ = {};
  leaderless_ticks_ = 0;
  on_change_();
}

void SpaceRoute::Avoid(NodeId node) {
  if (node != node_ && node != candidate_) return;
  avoided_.insert(node);
  candidate_ = {};
  if (node == node_) SwitchTo({});
  Refresh();
}

// A new replica refuses subscriptions until it serves, so it is retried at every tick. The route must leave the old
// replica before that replica loses its vote, or the old replica would never learn the outcome of its pending writes.
void SpaceRoute::OnRefused(NodeId node) {
  if (node_ && node == candidate_) retry_next_tick_ = node;
  Avoid(node);
}

void SpaceRoute::Tick() {
  if (channel_.strand().offloaded()) return;
  avoided_.erase(std::exchange(retry_next_tick_, {}));
  if (!node_ && leaderless_ticks_ > 1) view_.leader = {};  // Keep the leader during a brief switch of replicas.
  if (++ticks_ % kTimeoutTicks == 0 || (!node_ && !candidate_)) avoided_.clear();
  if (candidate_ && ++candidate_ticks_ > kTimeoutTicks) Avoid(candidate_);
  // A remote replica without a leader may be partitioned from replicas that this node can reach.
  leaderless_ticks_ = !node_ || (local_replica() == nullptr && !view_.leader) ? leaderless_ticks_ + 1 : 0;
  if (leaderless_ticks_ > kTimeoutTicks) avoided_.insert(node_);
  Refresh();
}

}  // namespace quorate::spaces::forwarding
