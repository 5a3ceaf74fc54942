#include "coord/znode/feed.h"

#include <utility>

#include "base/bug.h"
#include "coord/state.h"

namespace quorate::coord {

const ZnodeTree& ZnodeFeed::tree() const {
  return state_->znodes;
}

Revision ZnodeFeed::revision() const {
  return state_->timeline->revision();
}

std::optional<std::uint64_t> ZnodeFeed::LastSequence(SessionId session) const {
  return state_->sessions.LastSequence(session);
}

std::optional<std::uint64_t> ZnodeFeed::TimeoutMs(SessionId session) const {
  if (!tree().sessions().contains(session) || !LastSequence(session)) return std::nullopt;
  return state_->sessions.record(static_cast<std::int64_t>(session.value)).ttl_ms;
}

void ZnodeFeed::NotifyListener(const Envelope& envelope, const CommandOutcome& outcome) {
  if (QUORATE_BUG(zk_event_behind_answer)) listener_->OnExecuted(envelope.session, envelope.sequence, outcome);
  for (const ZnodeEvent& event : std::exchange(events_, {})) listener_->OnEvent(event);
  if (envelope.session) listener_->OnExecuted(envelope.session, envelope.sequence, outcome);
  for (const SessionId session : std::exchange(detached_, {})) listener_->OnDetached(session);
}

void ZnodeFeed::Rebase(const State& state) {
  state_ = &state;
  if (listener_ != nullptr) listener_->OnSnapshotInstalled();
}

}  // namespace quorate::coord
