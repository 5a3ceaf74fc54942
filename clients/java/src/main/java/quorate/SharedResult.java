package quorate;

import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;

/**
 * Obtains one result, such as an auth token, for all threads that need it. The work runs on a worker
 * thread, so it is not wasted if a caller gives up. Thread-safe.
 */
final class SharedResult<T> {
  private final Cluster cluster;
  private final Supplier<T> source;
  private CompletableFuture<T> result;

  SharedResult(Cluster cluster, Supplier<T> source) {
    this.cluster = cluster;
    this.source = source;
  }

  T get(Limit limit) {
    return cluster.await(start(), limit);
  }

  /** Makes the next caller obtain a new result, unless this one has been replaced already. */
  synchronized void discard(T stale) {
    if (result != null && result.isDone() && result.exceptionally(e -> null).join() == stale) {
      result = null;
    }
  }

  private synchronized CompletableFuture<T> start() {
    if (result == null || result.isCompletedExceptionally()) {
      result = CompletableFuture.supplyAsync(source, cluster.workers);
    }
    return result;
  }
}
