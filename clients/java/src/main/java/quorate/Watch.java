package quorate;

import com.google.gson.JsonObject;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/**
 * Reports changes in revision order. If its member fails, it resumes on another one without missing
 * or repeating an event. One thread may call {@link #next} at a time, and any thread may close it.
 */
public final class Watch implements AutoCloseable {
  private final Cluster cluster;
  private final WatchStream stream;
  private final Deque<Event> events = new ArrayDeque<>();
  // A worker thread receives, so that a timeout or an interrupt does not break the connection.
  private CompletableFuture<List<Event>> pending;

  Watch(Cluster cluster, JsonObject keys, long fromRevision) {
    this.cluster = cluster;
    stream = new WatchStream(cluster, keys, fromRevision, cluster.lifetime);
    stream.start();
  }

  /**
   * Blocks until the next event, however long no member is reachable.
   *
   * @throws CompactedException if history is missing
   * @throws QuorateException with {@link Code#CANCELLED} after {@link #close} or an interrupt
   */
  public Event next() {
    return next(Limit.FOREVER).orElseThrow();
  }

  /** Like {@link #next()}, but returns nothing after the timeout. The watch then goes on. */
  public Optional<Event> next(Duration timeout) {
    Limit limit = stream.limit.within(timeout);
    if (events.isEmpty() && pending == null) {
      pending = CompletableFuture.supplyAsync(this::receive, cluster.workers);
    }
    if (events.isEmpty() && !limit.timesOut(pending)) {
      CompletableFuture<List<Event>> received = pending;
      pending = null;
      events.addAll(cluster.await(received, limit));
    }
    return Optional.ofNullable(events.poll());
  }

  @Override
  public void close() {
    stream.close();
  }

  private List<Event> receive() {
    List<Event> received = List.of();
    while (received.isEmpty()) {
      received = stream.next();
    }
    return received;
  }
}
