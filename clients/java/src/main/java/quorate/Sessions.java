package quorate;

import com.google.gson.JsonObject;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * Provides the leases of lock requests. It keeps those of ended requests, so that the next request
 * needs no new lease. Idle sessions expire. Thread-safe.
 */
final class Sessions {
  /** The times are those of {@link BootClock}. The TTL counts from when a renewal was sent. */
  record Session(long lease, long ttl, long renewedAt, long call) {
    long renewAt() {
      return renewedAt + ttl / 4;
    }

    long doubtAt() {
      return renewedAt + ttl / 2;
    }

    /** The last tenth of the TTL allows for clock drift, and gives the holder time to stop. */
    long lostAt() {
      return renewedAt + ttl / 10 * 9;
    }
  }

  private final Cluster cluster;
  private final List<Session> idle = new ArrayList<>();

  Sessions(Cluster cluster) {
    this.cluster = cluster;
  }

  Session take(Duration ttl) {
    synchronized (idle) {
      long now = BootClock.nanos();
      idle.removeIf(session -> now >= session.renewAt());
      for (int i = 0; i < idle.size(); i++) {
        if (idle.get(i).ttl == ttl.toNanos()) {
          Session session = idle.remove(i);
          return new Session(session.lease, session.ttl, session.renewedAt, session.call + 1);
        }
      }
    }
    Session session = grant(ttl);
    // Finding a member that works may have used up half of the TTL. A second request is fast.
    return BootClock.nanos() < session.doubtAt() ? session : grant(ttl);
  }

  /** The cluster must have confirmed the request's end, or a renewal could keep it alive. */
  void putBack(Session session) {
    synchronized (idle) {
      idle.add(session);
    }
  }

  private Session grant(Duration ttl) {
    long sentAt = BootClock.nanos();
    JsonObject response = cluster.call("lease/grant", Json.object("TTL", ttl.toSeconds()));
    return new Session(Json.number(response, "ID"), ttl.toNanos(), sentAt, 1);
  }
}
