// LockSessionPool keeps the leases of finished lock requests for reuse, so that the next request does not have to grant
// a new lease. It runs on the client's thread.
//
// Invariants:
// 1. A session serves one ticket at a time, and returns to the pool only after the cluster has confirmed that the
//    ticket ended. Its acquire calls therefore arrive in order, and a renewal never keeps an abandoned ticket alive.
// 2. Idle sessions are not renewed. They expire.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace quorate::client {

struct LockSession {
  std::int64_t lease = 0;
  std::uint64_t call_number = 0;  // The sequence number of the session's latest Acquire.
  std::chrono::nanoseconds ttl{0};
  std::chrono::nanoseconds renewed_at{0};  // The BootTime at which the last successful renewal was sent.

  std::chrono::nanoseconds renew_at() const { return renewed_at + ttl / 4; }
  std::chrono::nanoseconds doubt_at() const { return renewed_at + ttl / 2; }
  // The last tenth of the TTL allows for clock drift, and gives the holder time to stop.
  std::chrono::nanoseconds lost_at() const { return renewed_at + ttl / 10 * 9; }
};

class LockSessionPool {
 public:
  // Removes and returns an idle session with this TTL that is not yet due for renewal, if there is one.
  std::optional<LockSession> Take(std::chrono::nanoseconds ttl, std::chrono::nanoseconds now) {
    std::erase_if(idle_, [now](const LockSession& session) { return now >= session.renew_at(); });
    const auto found =
        std::find_if(idle_.begin(), idle_.end(), [ttl](const auto& session) { return session.ttl == ttl; });
    if (found == idle_.end()) return std::nullopt;
    const LockSession result = *found;
    idle_.erase(found);
    return result;
  }
  void Return(const LockSession& session) { idle_.push_back(session); }

  std::size_t active_tickets = 0;  // Tickets that are waiting for a lock or holding one.

 private:
  std::vector<LockSession> idle_;
};

}  // namespace quorate::client
