// SessionDeadline computes when a connection must close, so that no client is served after its session has expired.
//
// Problem: a member answers reads and pings itself, and logs the session's renewal afterwards (session_renewer.h). If
// the member is cut off or its leader is paused, the renewals do not commit, and the client cannot tell. The client
// would go on acting as the holder of a lock whose ephemeral znode the other members have deleted.
//
// Rule: let R be the time at which this member proposed the latest renewal that it has seen applied. Opening or
// resuming the session counts as a renewal. With a session timeout of T, the connection closes:
//  - at R + 15/16 T at the latest, even if the client is silent;
//  - at R + T/2 if a request still awaits its renewal then, so that the client has time to move to another member.
//    A request that came late gets a third of T for its renewal, within the first limit.
//
// Why it is safe: the leader stamped that renewal after R, and the session expires no earlier than T after the stamp.
// Cluster time never runs faster than real time (coord/time/cluster_time.h), so the session lives until R + T under any
// leader. The last sixteenth allows for late timers and unequal clock rates. The argument does not depend on how soon
// the member notices a lost leader, so it holds for any election timeout and syncLimit.
//
// Failure cases:
//  - If this member was paused past the deadline, it may read a request before its timer fires. Connection therefore
//    also checks the deadline before each request.
//  - A connection may close although its session is alive. The client then resumes the session.
//
// host/session_grace.h adds a promise of the leader: a session lives for T after the last response, not only after R.
//
// All times come from the monotonic clock. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

namespace quorate::frontend::zookeeper {

class SessionDeadline {
 public:
  SessionDeadline() = default;
  SessionDeadline(std::uint64_t timeout_ns, std::uint64_t proposed_ns)
      : timeout_ns_(timeout_ns), renewed_ns_(proposed_ns) {}

  void OnActivity(std::uint64_t now_ns) {
    last_activity_ns_ = now_ns;
    if (!unrenewed_since_ns_) unrenewed_since_ns_ = now_ns;
  }
  void OnRenewed(std::uint64_t proposed_ns) {
    if (proposed_ns < renewed_ns_) return;
    renewed_ns_ = proposed_ns;
    if (last_activity_ns_ <= proposed_ns) unrenewed_since_ns_.reset();
    if (unrenewed_since_ns_) unrenewed_since_ns_ = std::max(*unrenewed_since_ns_, proposed_ns);
  }

  bool awaits_renewal() const { return unrenewed_since_ns_.has_value(); }
  std::uint64_t close_at_ns() const {
    const std::uint64_t latest_ns = renewed_ns_ + timeout_ns_ / 16 * 15;
    if (!unrenewed_since_ns_) return latest_ns;
    return std::clamp(*unrenewed_since_ns_ + timeout_ns_ / 3, renewed_ns_ + timeout_ns_ / 2, latest_ns);
  }
  // Returns a time before which close_at_ns() cannot fall, whatever happens after `now_ns`.
  std::uint64_t NextCheckNs(std::uint64_t now_ns) const { return std::min(close_at_ns(), now_ns + timeout_ns_ / 3); }

 private:
  std::uint64_t timeout_ns_ = 0;
  std::uint64_t renewed_ns_ = 0;
  std::uint64_t last_activity_ns_ = 0;
  std::optional<std::uint64_t> unrenewed_since_ns_;  // No request before this time awaits its renewal.
};

}  // namespace quorate::frontend::zookeeper
