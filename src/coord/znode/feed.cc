#include "coord/znode/feed.h"

#include <utility>

#include "base/bug.h"
#include "base/limits/sliced_task.h"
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

bool ZnodeFeed::is_applying_long_command() const {
  return state_->buffer->in_long_entry();
}

void ZnodeFeed::AfterLongCommand(std::function<void()> task) const {
  state_->buffer->AfterLongEntry(std::move(task));
}

void ZnodeFeed::NotifyListener(const Envelope& envelope, const CommandOutcome& outcome) {
  if (QUORATE_BUG(zk_event_behind_answer)) listener_->OnExecuted(envelope.session, envelope.sequence, outcome);
  // The listener may be removed while the task is suspended.
  for (; !events_.empty(); events_.pop_front()) {
    const std::size_t notified = listener_ == nullptr ? 0 : listener_->OnEvent(events_.front());
    SlicedTask::CountWork((1 + notified) * kVisitWork);
  }
  if (listener_ == nullptr) {
    detached_.clear();
    return;
  }

  if (envelope.session) listener_->OnExecuted(envelope.session, envelope.sequence, outcome);
  for (const SessionId session : std::exchange(detached_, {})) listener_->OnDetached(session);
}

void ZnodeFeed::Rebase(const State& state) {
  state_ = &state;
  if (listener_ != nullptr) listener_->OnSnapshotInstalled();
}

}  // namespace quorate::coord
