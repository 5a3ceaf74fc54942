#include "host/blocked_requests.h"

#include <algorithm>
#include <utility>

#include "base/time_units.h"
#include "coord/txn/participant.h"

namespace quorate::host {
namespace {

constexpr std::uint64_t kBlockedPollIntervalNs = 20 * kMillisecond;
// A request that a reservation blocks is retried after this time, because only a command removes an expired
// reservation.
constexpr std::uint64_t kClaimRetryNs = 250 * kMillisecond;

}  // namespace

std::uint64_t BlockedRequests::WaitDeadline(std::uint64_t deadline_ns) const {
  const std::uint64_t now = clock_.MonotonicNs();
  if (deadline_ns == 0) return now + kTimeoutNs;
  return now + std::min(kTimeoutNs, (std::max(deadline_ns, now) - now) / 5 * 4);
}

void BlockedRequests::Add(std::uint64_t wait_deadline_ns, Request request) {
  if (closed_ || by_deadline_.size() >= kRequestsMax || bytes_ >= kBytesMax) return request.resume(request.error);
  request.since_ns = clock_.MonotonicNs();
  bytes_ += request.bytes;
  by_deadline_.emplace(wait_deadline_ns, std::move(request));
  SchedulePoll();
}

void BlockedRequests::SchedulePoll() {
  if (by_deadline_.empty() || std::exchange(poll_posted_, true)) return;
  executor_.Post(lifetime_.Guard([this] {
    poll_posted_ = false;
    Poll();
  }));
}

void BlockedRequests::Close() {
  closed_ = true;
  SchedulePoll();
}

bool BlockedRequests::CanResume(Request& request) const {
  auto& remaining = request.blockers;
  while (!remaining.empty() && !machine_.participant().IsBlocking(remaining.back())) remaining.pop_back();
  return remaining.empty() || (!remaining.back().node && clock_.MonotonicNs() >= request.since_ns + kClaimRetryNs);
}

void BlockedRequests::Poll() {
  const std::uint64_t now = clock_.MonotonicNs();
  std::vector<Request> finished;
  for (auto it = by_deadline_.begin(); it != by_deadline_.end();) {
    Request& request = it->second;
    const bool unblocked = CanResume(request);
    const bool expired = closed_ || it->first <= now;
    if (!unblocked && !expired) {
      ++it;
      continue;
    }
    if (!expired) request.error = {};
    if (!unblocked && request.blockers.back().node)
      request.error = machine_.participant().LockedError(request.blockers.back());
    bytes_ -= request.bytes;
    finished.push_back(std::move(request));
    it = by_deadline_.erase(it);
  }
  for (const Request& request : finished) request.resume(request.error);
  if (by_deadline_.empty() || std::exchange(timer_armed_, true)) return;
  executor_.After(kBlockedPollIntervalNs, lifetime_.Guard([this] {
    timer_armed_ = false;
    Poll();
  }));
}

}  // namespace quorate::host
