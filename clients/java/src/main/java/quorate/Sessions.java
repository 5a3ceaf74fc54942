package quorate;

import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;

/** Assigns each request for a lock to the one session for its TTL. Thread-safe. */
final class Sessions {
  /** The requests that are waiting, or whose release is unconfirmed. */
  final Set<FencedLock> unsettled = ConcurrentHashMap.newKeySet();
  private final Cluster cluster;
  private final Map<Duration, SharedResult<Session>> byTtl = new ConcurrentHashMap<>();

  Sessions(Cluster cluster) {
    this.cluster = cluster;
  }

  FencedLock acquire(String name, LockOptions options, Limit outer) {
    Objects.requireNonNull(name);
    // The server enforces the wait, but only while it has a majority.
    Limit limit = outer.within(options.maxWait().plus(cluster.timeout));
    AtomicLong thread = options.threadNumber();
    for (FencedLock earlier : unsettled) {
      if (earlier.obstructs(name, thread)) {
        cluster.await(earlier.ended, limit);
      }
    }
    SharedResult<Session> shared = byTtl.computeIfAbsent(options.ttl,
        ttl -> new SharedResult<>(cluster, () -> new Session(cluster, ttl, cluster.lifetime)));
    Limit grantLimit = limit.within(cluster.timeout);
    while (!grantLimit.hasEnded()) {
      Session session = shared.get(grantLimit);
      FencedLock lock = new FencedLock(cluster, session, name, options, thread, limit);
      if (session.admit(lock)) {
        lock.acquire();
        return lock;
      }
      shared.discard(session);
    }
    throw grantLimit.failure(cluster.lastFailure);
  }

  void awaitSettled(Limit limit) {
    while (!unsettled.isEmpty() && !limit.hasEnded()) {
      limit.sleep(TimeUnit.MILLISECONDS.toNanos(2));
    }
  }
}
