#include "host/waiting.h"

#include <algorithm>
#include <utility>

#include "coord/txn/participant.h"

namespace quorate::host {
namespace {

constexpr std::uint64_t kBlockedPollIntervalNs = 20'000'000;
constexpr std::uint64_t kClaimRetryNs = 250'000'000;  // only a command finds that a claim has lapsed

}  // namespace

std::uint64_t Waiting::LimitFor(std::uint64_t deadline_ns) const {
  const std::uint64_t now = clock_.MonotonicNs();
  if (deadline_ns == 0) return now + kTimeoutNs;
  return now + std::min(kTimeoutNs, (std::max(deadline_ns, now) - now) / 5 * 4);
}

void Waiting::Add(std::uint64_t limit_ns, Request request) {
  if (closed_ || by_limit_.size() >= kMost || bytes_ >= kBytesMost) return request.go(request.why);
  request.since_ns = clock_.MonotonicNs();
  bytes_ += request.bytes;
  by_limit_.emplace(limit_ns, std::move(request));
  SchedulePoll();
}

void Waiting::SchedulePoll() {
  if (by_limit_.empty() || std::exchange(posted_, true)) return;
  executor_.Post([this, alive = std::weak_ptr<const bool>(alive_)] {
    if (alive.expired()) return;
    posted_ = false;
    Poll();
  });
}

void Waiting::Close() {
  closed_ = true;
  SchedulePoll();
}

bool Waiting::MayGo(Request& request) const {
  auto& left = request.obstacles;
  while (!left.empty() && !machine_.participant().IsBlocking(left.back())) left.pop_back();
  return left.empty() || (!left.back().node && clock_.MonotonicNs() >= request.since_ns + kClaimRetryNs);
}

void Waiting::Poll() {
  const std::uint64_t now = clock_.MonotonicNs();
  std::vector<Request> leaving;
  for (auto it = by_limit_.begin(); it != by_limit_.end();) {
    Request& request = it->second;
    const bool free = MayGo(request);
    const bool over = closed_ || it->first <= now;
    if (!free && !over) {
      ++it;
      continue;
    }
    if (!over) request.why = {};
    if (!free && request.obstacles.back().node) request.why = machine_.participant().LockedError(request.obstacles.back());
    bytes_ -= request.bytes;
    leaving.push_back(std::move(request));
    it = by_limit_.erase(it);
  }
  for (const Request& request : leaving) request.go(request.why);
  if (by_limit_.empty() || std::exchange(timed_, true)) return;
  executor_.After(kBlockedPollIntervalNs, [this, alive = std::weak_ptr<const bool>(alive_)] {
    if (alive.expired()) return;
    timed_ = false;
    Poll();
  });
}

}  // namespace quorate::host
