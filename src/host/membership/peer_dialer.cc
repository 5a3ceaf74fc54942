#include "host/membership/peer_dialer.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/time_units.h"

namespace quorate::members {

PeerDialer::PeerDialer(ReplicaId self, const MemberList& startup_members, const replica::Group& group,
                       const coord::Machine& machine, const CatchUpState& catch_up_state, env::Executor& executor,
                       Sinks sinks)
    : self_(self),
      group_(group),
      machine_(machine),
      catch_up_state_(catch_up_state),
      executor_(executor),
      sinks_(std::move(sinks)) {
  for (const coord::MemberInfo& member : startup_members) known_[member.id] = member;
}

bool PeerDialer::NeedsSync() const {
  return catch_up_state_.caught_up() &&
         (synced_changes_ != machine_.member_changes() || synced_membership_ != group_.membership());
}

void PeerDialer::OnApplied() {
  if (sync_posted_ || !NeedsSync()) return;
  sync_posted_ = true;
  executor_.Post(lifetime_.Guard([this] {
    sync_posted_ = false;
    if (NeedsSync()) Sync();
  }));
}

void PeerDialer::Sync() {
  synced_changes_ = machine_.member_changes();
  synced_membership_ = group_.membership();
  const MemberList table = machine_.members();
  std::map<ReplicaId, coord::MemberInfo> peers;
  for (const coord::MemberInfo& member : table) {
    known_[member.id] = member;
    peers[member.id] = member;
  }
  for (const auto* ids : {&synced_membership_.voters, &synced_membership_.outgoing, &synced_membership_.learners}) {
    for (const ReplicaId id : *ids) {
      const auto known = known_.find(id);
      if (known != known_.end()) peers.insert(*known);
    }
  }
  MemberList dialled;
  for (const auto& [id, member] : peers) dialled.push_back(member);
  const Status updated = sinks_.transport(dialled, machine_.removed_members());
  if (!updated.ok()) LogError("cannot update the peer connections from the member table: " + updated.message());
  // A removed member keeps the last file that still lists it.
  if (std::none_of(table.begin(), table.end(), [this](const auto& member) { return member.id == self_; })) return;
  const Status written = sinks_.file(dialled);  // A leaving member's vote may be needed after a restart too.
  const bool failed_before = std::exchange(write_failed_, !written.ok());
  if (write_failed_ && !failed_before) {
    LogError("cannot write the members into the data directory, and will retry: " + written.message());
  }
  if (written.ok() || std::exchange(retry_pending_, true)) return;
  // A restart with the old list may find none of the current members.
  executor_.After(kSecond, lifetime_.Guard([this] {
    retry_pending_ = false;
    synced_changes_.reset();
    OnApplied();
  }));
}

}  // namespace quorate::members
