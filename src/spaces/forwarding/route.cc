#include "spaces/forwarding/route.h"

#include <algorithm>
#include <utility>

#include "base/bug.h"

namespace quorate::fleet::remote {
namespace {

constexpr std::uint64_t kTimeoutTicks = 10;

}  // namespace

LogIndex Route::seen() const {
  return QUORATE_BUG(fleet_read_behind_another_copys_barrier) ? LogIndex() : seen_;
}

coord::ClusterView Route::view() const {
  coord::ClusterView view = here() != nullptr ? server_.view() : view_;
  view.cluster = ClusterId(group_.value);
  view.self = context_.space_context.self;
  view.revision = std::max(view.revision, seen_revision_);
  // Who cannot know has each call admitted by a copy.
  view.auth_enabled = view.auth_enabled || !node_ || view.applied < seen_;
  return view;
}

void Route::See(ReplicaId from, const coord::ClusterView& view) {
  seen_ = std::max(seen_, view.applied);
  seen_revision_ = std::max(seen_revision_, view.revision);
  if (from == node_) view_ = view;
}

void Route::OnView(ReplicaId from, const coord::ClusterView& view) {
  if (from != node_ && from != entering_) return Send(from, Encode(MessageType::kLeave, kNoId));
  if (from != node_) SwitchTo(from);
  See(from, view);
}

ReplicaId Route::Best(const coord::Space* row) const {
  const SpaceContext& space_context = context_.space_context;
  const auto may = [&](ReplicaId node) {
    return node && !shunned_.contains(node) && (node == space_context.self ? server_.serves() : space_context.Hears(node));
  };
  if (row == nullptr) return may(space_context.self) ? space_context.self : ReplicaId();  // the table is behind
  if (row->phase == coord::Space::Phase::kRestoring) return {};
  for (const std::vector<ReplicaId>* replicas : {&row->wanted, &row->leaving}) {
    for (const ReplicaId node : {space_context.self, entering_, view_.leader, node_}) {
      if (coord::ReplicaOnNode(node, *replicas) && may(node)) return node;
    }
    // Each time from another one on, or the first two would take turns for ever.
    for (std::size_t i = 0; i < replicas->size(); ++i) {
      const ReplicaId node = space_context.NodeOf((*replicas)[(i + ticks_ / kTimeoutTicks) % replicas->size()]);
      if (may(node)) return node;
    }
  }
  return {};
}

void Route::Refresh() {
  if (deleted_) return;
  if (channel_.strand().offloaded()) return channel_.strand().ReturnToMain();  // its tick looks there
  const coord::Space* row = context_.space_context.table().Find(group_);
  table_knows_ = table_knows_ || row != nullptr;
  if (!table_knows_) CheckWhetherDeleted();
  deleted_ = row == nullptr ? table_knows_ : row->phase == coord::Space::Phase::kForced;
  if (deleted_) return SwitchTo({});
  const ReplicaId best = Best(row);
  if (!best || best == node_ || best == entering_) return;
  entering_ = best;
  ticks_entering_ = 0;
  Send(best, Encode(MessageType::kEnter, kNoId));
  if (best == context_.space_context.self) SwitchTo(best);
}

void Route::OnTableChanged() {
  shunned_.clear();
  Refresh();
}

void Route::CheckWhetherDeleted() {
  if (std::exchange(barrier_in_flight_, true)) return;
  context_.space_context.first_group.backend().ReadBarrier({}, [this, alive = std::weak_ptr(alive_)](const Status& passed) {
    if (alive.expired()) return;
    barrier_in_flight_ = false;
    if (!passed.ok()) return;
    table_knows_ = true;
    Refresh();
  });
}

void Route::Leave() {
  if (node_ == context_.space_context.self) See(node_, server_.view());
  if (node_) Send(std::exchange(node_, {}), Encode(MessageType::kLeave, kNoId));
}

void Route::SwitchTo(ReplicaId node) {
  Leave();
  node_ = node;
  entering_ = {};
  ticks_leaderless_ = 0;
  changed_();
}

void Route::Shun(ReplicaId node) {
  if (node != node_ && node != entering_) return;
  shunned_.insert(node);
  entering_ = {};
  if (node == node_) SwitchTo({});
  Refresh();
}

// A newcomer is asked again and again: the copy that it replaces must be left before it loses its vote, or it would
// never hear what became of the writes that it has passed on.
void Route::OnRefused(ReplicaId node) {
  if (node_ && node == entering_) expected_ = node;
  Shun(node);
}

void Route::Tick() {
  if (channel_.strand().offloaded()) return;
  shunned_.erase(std::exchange(expected_, {}));
  if (!node_ && ticks_leaderless_ > 1) view_.leader = {};  // not while it only goes from one copy to the next
  if (++ticks_ % kTimeoutTicks == 0 || (!node_ && !entering_)) shunned_.clear();
  if (entering_ && ++ticks_entering_ > kTimeoutTicks) Shun(entering_);
  // It may be cut off from the others, and this node not.
  ticks_leaderless_ = !node_ || (here() == nullptr && !view_.leader) ? ticks_leaderless_ + 1 : 0;
  if (ticks_leaderless_ > kTimeoutTicks) shunned_.insert(node_);
  Refresh();
}

}  // namespace quorate::fleet::remote
