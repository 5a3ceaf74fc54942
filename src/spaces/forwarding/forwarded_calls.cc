#include "spaces/forwarding/forwarded_calls.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/time_units.h"
#include "coord/space/errors.h"

namespace quorate::spaces::forwarding {
namespace {

// How long to wait past the deadline, because the server's own error is more specific than a local timeout.
constexpr std::uint64_t kReplyGraceNs = 500 * kMillisecond;

}  // namespace

std::uint64_t ForwardedCalls::DefaultDeadline() const {
  return context_.space_context.now_ns() + context_.space_context.options.host.group.request_timeout_ns;
}

std::uint64_t ForwardedCalls::Add(Call call) {
  PendingCall pending{std::move(call)};
  Status refusal;
  if (!QuotaFor(pending).CanAcquire(pending.cost()) || !route_.HasCapacity())
    refusal = coord::errors::TooManyRequests();
  if (pending.fixed_node && !context_.space_context.IsReachable(pending.fixed_node))
    refusal = SnapshotInterruptedError();
  if (route_.deleted()) refusal = coord::errors::SpaceDeleted();
  if (!refusal.ok()) {
    channel_.Post([callback = std::move(pending.callback), refusal] {
      WireCodec empty_body;
      callback(refusal, empty_body, {});
    });
    return kNoId;
  }
  QuotaFor(pending).Acquire(pending.cost());
  pending.deadline_ns = pending.context.deadline_ns == 0 ? DefaultDeadline() : pending.context.deadline_ns;
  if (pending.is_lock_wait) pending.deadline_ns = UINT64_MAX;
  next_deadline_ns_ = std::min(next_deadline_ns_, pending.deadline_ns);
  const std::uint64_t id = ++context_.last_id;
  Send(id, pending_.emplace_hint(pending_.end(), id, std::move(pending))->second);
  return id;
}

void ForwardedCalls::Send(std::uint64_t id, PendingCall& call) {
  CHECK(!call.target || !call.has_effect()) << "call " << id << " could take effect twice";
  call.target = call.fixed_node ? call.fixed_node : route_.node();
  if (!call.target) return;
  const std::uint64_t remaining_ns = call.deadline_ns - std::min(call.deadline_ns, context_.space_context.now_ns());
  route_.Send(call.target, Encode(call.type, id, route_.seen_index(), remaining_ns, call.context) + call.body);
}

NodeId ForwardedCalls::Finish(std::uint64_t id, const Status& status, WireCodec& in) {
  const auto entry = pending_.extract(id);
  if (!entry) return {};
  const PendingCall& call = entry.mapped();
  QuotaFor(call).Release(call.cost());
  call.callback(status, in, call.target);
  return call.target;
}

NodeId ForwardedCalls::Fail(std::uint64_t id, const Status& reason) {
  WireCodec empty_body;
  return Finish(id, reason, empty_body);
}

void ForwardedCalls::OnMessage(NodeId from, MessageType type, std::uint64_t id, WireCodec& in) {
  const auto found = pending_.find(id);
  if (found == pending_.end() || found->second.target != from) return;
  PendingCall& call = found->second;
  if (type == MessageType::kLockWaitAccepted && call.is_lock_wait)
    call.context.who = coord::ServerIdentity();  // A resent wait is not authorized again.
  if (type == MessageType::kNotHere) {
    if (!call.fixed_node && !route_.deleted()) {
      call.target = {};  // The call had no effect there.
      Send(id, call);
      return;
    }
    Fail(id, call.fixed_node ? SnapshotInterruptedError() : coord::errors::SpaceDeleted());
  }
  if (Status status; type == MessageType::kReply && in.Get(&status)) Finish(id, status, in);
}

std::vector<std::uint64_t> ForwardedCalls::Select(const std::function<bool(PendingCall&)>& predicate) {
  std::vector<std::uint64_t> ids;
  for (auto& [id, call] : pending_) {
    if (predicate(call)) ids.push_back(id);
  }
  return ids;
}

void ForwardedCalls::OnRouteChanged() {
  for (const std::uint64_t id : Select([](const PendingCall& call) { return !call.target || !call.has_effect(); })) {
    if (route_.deleted()) {
      Fail(id, coord::errors::SpaceDeleted());
    } else {
      Send(id, pending_.at(id));
    }
  }
}

// Calls without side effects have already moved to the new route, so this fails only the calls with side effects.
void ForwardedCalls::OnNodeLost(NodeId node) {
  for (const std::uint64_t id : Select([node](const PendingCall& call) { return call.target == node; })) {
    Fail(id, coord::errors::LeaderLost());
  }
}

void ForwardedCalls::Tick() {
  const std::uint64_t now_ns = context_.space_context.now_ns();
  if (now_ns < next_deadline_ns_) return;
  next_deadline_ns_ = UINT64_MAX;
  const auto expired = [&](PendingCall& call) {
    // A large read may take arbitrarily long, so it times out only if the client has set a deadline.
    const bool is_read = call.type == MessageType::kRead || call.type == MessageType::kSnapshotChunk;
    if (now_ns >= call.deadline_ns && call.target && is_read && call.context.deadline_ns == 0)
      call.deadline_ns = DefaultDeadline();
    next_deadline_ns_ = std::min(next_deadline_ns_, call.deadline_ns);
    return now_ns >= call.deadline_ns && (!call.target || now_ns - call.deadline_ns >= kReplyGraceNs);
  };
  for (const std::uint64_t id : Select(expired)) {
    const auto found = pending_.find(id);
    if (found != pending_.end()) Fail(id, found->second.target ? coord::errors::TimedOut() : coord::errors::NoLeader());
  }
}

void ForwardedCalls::DropAll() {
  std::exchange(pending_, {}).clear();
}

}  // namespace quorate::spaces::forwarding
