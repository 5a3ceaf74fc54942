// LockSessions: the leases that a client's tickets have given back, so that the next lock costs no new one.
//
// Owned by Client::Core, used by ticket.cc. Thread rule: the loop. Invariants:
//  1. A lease serves one ticket at a time and comes back only when the cluster has said that this is over. So its calls
//     arrive in order, and no renewal keeps a ticket alive that was given up.
//  2. Nobody renews those that lie here: they run out.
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
  std::uint64_t call_number = 0;  // the number of its latest acquire
  std::chrono::nanoseconds ttl{0};
  std::chrono::nanoseconds renewed_at{0};  // the BootTime when the last renewal that succeeded was sent

  std::chrono::nanoseconds renew_at() const { return renewed_at + ttl / 4; }
  std::chrono::nanoseconds doubt_at() const { return renewed_at + ttl / 2; }
  // The rest is for clocks that run at different rates, and for the holder to stop.
  std::chrono::nanoseconds lost_at() const { return renewed_at + ttl / 10 * 9; }
};

class LockSessionPool {
 public:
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

  std::size_t active_tickets = 0;  // that wait or hold

 private:
  std::vector<LockSession> idle_;
};

}  // namespace quorate::client
