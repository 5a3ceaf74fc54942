#include "sim/workloads/zookeeper/session_checker.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/hex.h"
#include "base/time_units.h"
#include "sim/core/scheduler.h"

namespace quorate::sim::zookeeper {
namespace {

// At most this much of the gap between two responses counts as time served, because the member may have been paused.
constexpr std::uint64_t kServedGapMaxNs = 100 * kMillisecond;

}  // namespace

Verdict SessionChecker::OnConnected(SessionId id, std::uint64_t timeout_ns) {
  if (id_ && id != id_) return Violation{"zk-session", "it was silently given another session"};
  if (!model_.znodes().WasOpened(id)) return Violation{"zk-session", "it was given a session that is in no log"};
  if (ended_before_connect_) return Violation{"zk-session", "it was resumed after it had ended"};
  id_ = id;
  timeout_ns_ = timeout_ns;
  served_ns_ = 0;
  return CheckUnanswered();
}

Verdict SessionChecker::OnExpired() {
  if (!id_ || Deadline() != 0) return Violation{"zk-session", "it was reported as expired, but has not ended"};
  return CheckUnanswered();
}

void SessionChecker::OnSent(Request request) {
  request.zxid_at_send = model_.revision();
  unanswered_.push_back(std::move(request));
}

Verdict SessionChecker::OnFrame(std::string_view frame, std::uint64_t now_ns) {
  JuteReader in(frame);
  const std::int32_t xid = in.Int();
  const Revision zxid = in.Long();
  if (xid == frontend::zookeeper::kEventXid) {
    in.Int();  // a code
    const auto type = static_cast<EventType>(in.Int());
    in.Int();  // the connection's state
    const bool restoring = !unanswered_.empty() && unanswered_.front().op == Op::kSetWatches2;
    return watches_.OnEvent({type, std::string(in.String())}, zxid, restoring);
  }
  if (unanswered_.empty() || xid != unanswered_.front().xid) {
    return Violation{"zk-order", "request " + std::to_string(xid) + " was answered out of order"};
  }
  const Request request = std::move(unanswered_.front());
  unanswered_.pop_front();
  if (Verdict violation = CheckAnswer(request, zxid, in.rest())) return violation;
  if (Verdict violation = watches_.OnAnswer(request, std::exchange(last_zxid_, zxid), zxid)) return violation;
  return CheckRenewed(now_ns);
}

Verdict SessionChecker::CheckAnswer(const Request& request, Revision zxid, std::string_view answer) {
  const auto violation = [&](const char* checker, const std::string& detail) {
    return Violation{checker, Describe(request) + " was answered at zxid " + std::to_string(zxid) + ", " + detail};
  };
  if (zxid < last_zxid_) return violation("zk-order", "after it had seen " + std::to_string(last_zxid_));
  if (zxid > model_.revision()) return violation("zk-order", "which no member has reached");
  if (request.op == Op::kSync && zxid < request.zxid_at_send) {
    return violation("zk-order", "a sync that was sent at " + std::to_string(request.zxid_at_send));
  }
  if (request.op == Op::kCloseSession && Deadline() != 0)
    return violation("zk-session", "but the session is still open");
  std::string expected;
  if (request.ops.empty()) {
    expected = ExpectedResponse(request, model_.znodes(), id_, zxid);
  } else {
    const ZnodeModel::Write* write = TakeAppliedWrite(request);
    if (write == nullptr) return violation("zk-order", "and is not the session's next write in the log");
    if (write->after != zxid) return violation("zk-order", "but was applied at " + std::to_string(write->after));
    if (write->before < last_zxid_) return violation("zk-order", "and an earlier request has seen it");
    expected = ExpectedResponse(request, write->written);
  }
  if (answer == expected) return std::nullopt;
  return violation("zk-answer", "with " + HexBytes(answer) + "; expected: " + HexBytes(expected));
}

// A member may serve an unrenewed session for two thirds of its timeout. The client needs the last third to find
// another member.
Verdict SessionChecker::CheckRenewed(std::uint64_t now_ns) {
  served_ns_ += std::min(now_ns - std::exchange(answered_ns_, now_ns), kServedGapMaxNs);
  // A renewal need not move the deadline, because cluster time stands still while a new leader applies its backlog.
  const auto session = model_.leases().find(static_cast<std::int64_t>(id_.value));
  const std::uint64_t renewals = session == model_.leases().end() ? 0 : session->second.renewals;
  if (std::exchange(renewals_, renewals) != renewals) served_ns_ = 0;
  if (served_ns_ <= timeout_ns_ * 2 / 3) return std::nullopt;
  return Violation{"zk-session", "it was answered for " + std::to_string(served_ns_ / kMillisecond) +
                                     " ms without a renewal, and its time-out is " +
                                     std::to_string(timeout_ns_ / kMillisecond)};
}

// Runs after a reconnect, when each write of the previous connection has either been applied or never will be.
Verdict SessionChecker::CheckUnanswered() {
  for (const Request& request : std::exchange(unanswered_, {})) {
    if (!request.ops.empty() && TakeAppliedWrite(request) == nullptr) break;
  }
  const std::vector<ZnodeModel::Write>& writes = model_.znodes().WritesOf(id_);
  if (matched_writes_ == writes.size()) return std::nullopt;
  return Violation{"zk-order", Describe(writes[matched_writes_].ops) + " was applied out of order"};
}

const ZnodeModel::Write* SessionChecker::TakeAppliedWrite(const Request& write) {
  const std::vector<ZnodeModel::Write>& writes = model_.znodes().WritesOf(id_);
  if (matched_writes_ == writes.size() || Describe(writes[matched_writes_].ops) != Describe(write.ops)) return nullptr;
  return &writes[matched_writes_++];
}

std::uint64_t SessionChecker::Deadline() const {
  const auto found = model_.leases().find(static_cast<std::int64_t>(id_.value));
  return found == model_.leases().end() ? 0 : found->second.deadline_ns;
}

}  // namespace quorate::sim::zookeeper
