package quorate;

import com.google.gson.JsonArray;
import com.google.gson.JsonObject;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;

/**
 * Learns that an operator has broken a lock, with one long poll for all locks of a session. The
 * session's monitor guards it.
 */
final class BreakDetector {
  private static final int MAX_COVERED = 1000;
  private static final long MIN_HOLD_NANOS = TimeUnit.MILLISECONDS.toNanos(10);
  private static final long REPLACE_NANOS = TimeUnit.SECONDS.toNanos(1);

  private final Cluster cluster;
  private final Session session;
  private final AtomicBoolean checking = new AtomicBoolean();
  private List<FencedLock> covered = List.of();
  private Call poll;
  private long replaceAt = Long.MIN_VALUE;

  BreakDetector(Cluster cluster, Session session) {
    this.cluster = cluster;
    this.session = session;
  }

  void tick(long now) {
    List<FencedLock> wanted = heldSince(now - MIN_HOLD_NANOS).limit(MAX_COVERED).toList();
    if (now < replaceAt || wanted.isEmpty() || wanted.equals(covered)) {
      return;
    }
    if (poll != null) {
      poll.limit.cancel();
    }
    Call call = new Call(cluster, Call.Kind.LONG_POLL, session.lifetime.within(Limit.FOREVER));
    cluster.workers.execute(() -> awaitEnd(call, wanted));
    poll = call;
    covered = wanted;
    replaceAt = now + REPLACE_NANOS;
  }

  /** Checks the locks that the poll omits. */
  void checkUncovered() {
    List<FencedLock> uncovered;
    synchronized (session) {
      Set<FencedLock> polled = Set.copyOf(covered);
      uncovered = heldSince(Long.MAX_VALUE).filter(lock -> !polled.contains(lock)).toList();
    }
    if (checking.getAndSet(true)) {
      return;
    }
    try {
      for (FencedLock lock : uncovered) {
        if (!Json.flag(cluster.call("locks/check", Json.token(lock.token())), "holds")) {
          lock.endedByCluster("the cluster has ended the grant");
        }
      }
    } finally {
      checking.set(false);
    }
  }

  private Stream<FencedLock> heldSince(long time) {
    return session.locks.stream().filter(lock -> lock.ticket != null && lock.grantedAt <= time);
  }

  private void awaitEnd(Call call, List<FencedLock> locks) {
    JsonArray others = new JsonArray();
    locks.forEach(lock -> others.add(Json.object("name", lock.name, "ticket", lock.ticket)));
    JsonObject first = others.remove(0).getAsJsonObject();
    try {
      JsonObject end = call.send("locks/await-end", Json.add(first, "others", others));
      String ticket = Json.text(end, "ticket");
      locks.stream().filter(lock -> lock.ticket.equals(ticket))
          .forEach(lock -> lock.endedByCluster(Json.text(end, "why")));
    } catch (QuorateException e) {
      // The timer starts the next poll.
    }
    synchronized (session) {
      if (poll == call) {
        covered = List.of();
      }
    }
  }
}
