package quorate;

import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;

/**
 * A lease that is renewed while it is in use. Thread-safe. Its monitor also guards its locks and its
 * {@link BreakDetector}.
 *
 * <p>The TTL counts on {@link BootClock} from when the last successful renewal was sent, so a holder
 * learns of a loss before the cluster can grant its lock to another client.
 */
final class Session {
  private static final long MAX_ATTEMPT_GAP_NANOS = TimeUnit.SECONDS.toNanos(2);
  private static final Duration ATTEMPT_LIMIT = Duration.ofSeconds(20);

  final long lease;
  final long ttl;
  final Limit lifetime; // Cancelled when the session is lost.
  final Set<FencedLock> locks = new LinkedHashSet<>(); // The holders and the waiters.
  volatile boolean ownsKey; // A registration needs renewals without any lock.
  volatile boolean retired; // It admits no further locks, so that it can expire.
  QuorateException loss;
  private final Cluster cluster;
  private final BreakDetector breaks;
  private final Runnable tick = this::tick;
  private long calls;
  private long renewedAt;
  private long renewAt;
  private int attempts;

  /** Requests a lease. The session is lost when {@code outer} is cancelled, at the latest. */
  Session(Cluster cluster, Duration duration, Limit outer) {
    this.cluster = cluster;
    ttl = duration.toNanos();
    lifetime = outer.within(Limit.FOREVER);
    Call grant = new Call(cluster, Call.Kind.REPEATABLE, lifetime);
    lease = Json.number(grant.send("lease/grant", Json.object("TTL", duration.toSeconds())), "ID");
    breaks = new BreakDetector(cluster, this);
    setRenewed(grant.sentAt);
    cluster.workers.addTick(tick);
  }

  /** Gives the request its call number, or returns false if it needs a new session. */
  synchronized boolean admit(FencedLock lock) {
    boolean expiring = calls > 0 && locks.isEmpty() && BootClock.nanos() >= renewedAt + ttl / 4;
    if (retired || expiring || state() == LockState.LOST) {
      return false;
    }
    calls++;
    lock.call = calls;
    locks.add(lock);
    return true;
  }

  /** The last tenth of the TTL allows for clock drift, and gives the holder time to stop. */
  synchronized long lostAt() {
    return renewedAt + ttl / 10 * 9;
  }

  synchronized LockState state() {
    long now = BootClock.nanos();
    if (lifetime.isCancelled()) {
      lose(Code.CANCELLED, "the client is closed");
    } else if (now >= lostAt()) {
      lose(Code.UNAVAILABLE, "the session could not be renewed within its TTL");
    }
    if (loss != null) {
      return LockState.LOST;
    }
    return now >= renewedAt + ttl / 2 ? LockState.IN_DOUBT : LockState.HELD;
  }

  synchronized void lose(Code code, String reason) {
    if (loss == null) {
      loss = QuorateException.of(code, reason, false);
      lifetime.cancel();
    }
  }

  private synchronized void tick() {
    boolean lost = state() == LockState.LOST;
    long now = BootClock.nanos();
    // Every holder is signalled before the first listener is queued, which may start a thread.
    locks.forEach(FencedLock::state);
    List.copyOf(locks).forEach(lock -> lock.tick(now));
    if (lost) {
      cluster.workers.removeTick(tick);
      return;
    }
    if (now >= renewAt && (ownsKey || !locks.isEmpty())) {
      // Earlier attempts stay open, because their member may only be slow.
      renewAt = now + Math.min(ttl / 10, MAX_ATTEMPT_GAP_NANOS);
      int attempt = attempts;
      attempts++;
      cluster.workers.execute(() -> renew(attempt));
    }
    breaks.tick(now);
  }

  private void renew(int attempt) {
    Call call = new Call(cluster, Call.Kind.RENEWAL, lifetime.within(ATTEMPT_LIMIT));
    try {
      if (state() != LockState.LOST && !call.renew(lease, attempt)) {
        lose(Code.NOT_FOUND, "the session has ended");
      }
      synchronized (this) {
        if (state() == LockState.LOST || call.sentAt <= renewedAt) {
          return;
        }
        setRenewed(call.sentAt);
      }
      breaks.checkUncovered();
    } catch (QuorateException e) {
      // The timer starts the next attempt.
    }
  }

  private void setRenewed(long sentAt) {
    renewedAt = sentAt;
    renewAt = sentAt + ttl / 4;
    attempts = 0;
  }
}
