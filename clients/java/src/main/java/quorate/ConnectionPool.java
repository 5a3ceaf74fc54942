package quorate;

import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import javax.net.ssl.SSLContext;

/**
 * Provides probed connections. One dialer opens them, one at a time and only while requests wait,
 * so a slow member never causes more work. Thread-safe.
 *
 * <p>A failure starts a new generation, on the next endpoint. Connections of older generations may
 * lead to the failed member, so they are not reused, and their own failures change nothing.
 */
final class ConnectionPool {
  private static final int MAX_IDLE = 32;
  private static final int QUIET_ROUNDS = 7; // About three seconds, so an election is not logged.
  private static final long MIN_DIAL_NANOS = TimeUnit.SECONDS.toNanos(1);
  private static final long MAX_DIAL_NANOS = TimeUnit.SECONDS.toNanos(16);

  private final Cluster cluster;
  private final List<URI> endpoints;
  private final SSLContext tls;
  private final Deque<HttpConnection> idle = new ArrayDeque<>();
  private final Deque<CompletableFuture<HttpConnection>> requests = new ArrayDeque<>();
  private final Deque<CompletableFuture<HttpConnection>> longPolls = new ArrayDeque<>();
  private long generation;
  private boolean dialing;
  private long dialNanos = MIN_DIAL_NANOS; // Only the dialer uses it.

  ConnectionPool(Cluster cluster, List<String> endpoints, SSLContext tls) {
    if (endpoints.isEmpty()) {
      throw new IllegalArgumentException("a client needs at least one endpoint");
    }
    this.cluster = cluster;
    this.tls = tls;
    this.endpoints = endpoints.stream().map(String::strip).map(this::parse).toList();
  }

  HttpConnection take(Limit limit, boolean isLongPoll) {
    CompletableFuture<HttpConnection> waiter = new CompletableFuture<>();
    Deque<CompletableFuture<HttpConnection>> queue = isLongPoll ? longPolls : requests;
    synchronized (this) {
      if (hasIdle()) {
        return idle.pop();
      }
      if (!dialing) {
        cluster.workers.execute(this::dial);
        dialing = true;
      }
      queue.add(waiter);
    }
    limit.await(waiter);
    synchronized (this) {
      if (!limit.hasEnded()) {
        return waiter.join();
      }
      queue.remove(waiter);
      waiter.thenAccept(this::putBack);
      throw limit.failure(cluster.lastFailure);
    }
  }

  /** Never waits for the dialer. Each further attempt of a renewal gets the next endpoint. */
  synchronized HttpConnection takeForRenewal(int attempt) {
    if (attempt == 0 && hasIdle()) {
      return idle.pop();
    }
    return create(attempt);
  }

  synchronized void putBack(HttpConnection connection) {
    Deque<CompletableFuture<HttpConnection>> queue = requests.isEmpty() ? longPolls : requests;
    boolean outdated = connection.generation != generation || cluster.lifetime.isCancelled();
    if (outdated || idle.size() == MAX_IDLE) {
      connection.close();
      return;
    }
    idle.push(connection);
    if (!queue.isEmpty() && hasIdle()) {
      queue.remove().complete(idle.pop());
    }
  }

  synchronized void reportFailure(HttpConnection connection) {
    if (connection.generation == generation) {
      generation++;
      closeIdle();
    }
  }

  synchronized void closeIdle() {
    idle.forEach(HttpConnection::close);
    idle.clear();
  }

  private boolean hasIdle() {
    while (!idle.isEmpty() && !idle.peek().isReusable()) {
      idle.pop().close();
    }
    return !idle.isEmpty();
  }

  private synchronized HttpConnection create(int skipped) {
    URI endpoint = endpoints.get(Math.floorMod(generation + skipped, endpoints.size()));
    try {
      return new HttpConnection(endpoint, tls, generation);
    } catch (IOException e) {
      throw new UnavailableException(Code.UNAVAILABLE, "cannot open a socket: " + e);
    }
  }

  private void dial() {
    int failures = 0;
    while (staysDialing()) {
      long start = System.nanoTime();
      Limit limit = cluster.limit(Duration.ofNanos(dialNanos));
      try {
        HttpConnection probed = create(0);
        new Call(cluster, Call.Kind.PROBE, limit).probe(probed);
        if (!probed.keepAlive) {
          serveUnprobed();
        }
        dialNanos = Math.max(4 * (System.nanoTime() - start), MIN_DIAL_NANOS);
        failures = 0;
      } catch (RuntimeException e) {
        cluster.lastFailure = e.getMessage();
        dialNanos *= limit.hasEnded() ? 2 : 1;
        failures++;
        if (failures == QUIET_ROUNDS * endpoints.size()) {
          Workers.warn("no member serves this client: " + e.getMessage(), null);
        }
        if (failures % endpoints.size() == 0) {
          cluster.lifetime.backOff(failures / endpoints.size() - 1);
        }
      }
      dialNanos = Math.min(dialNanos, MAX_DIAL_NANOS);
    }
  }

  /** Some proxies allow one request per connection, so the probe has used its connection up. */
  private synchronized void serveUnprobed() {
    Deque<CompletableFuture<HttpConnection>> queue = requests.isEmpty() ? longPolls : requests;
    if (!queue.isEmpty()) {
      HttpConnection connection = create(0);
      queue.remove().complete(connection);
    }
  }

  private synchronized boolean staysDialing() {
    dialing = requests.size() + longPolls.size() > 0 && !cluster.lifetime.isCancelled();
    return dialing;
  }

  private URI parse(String endpoint) {
    String scheme = tls == null ? "http://" : "https://";
    URI uri = URI.create(endpoint.contains("://") ? endpoint : scheme + endpoint);
    if (!uri.toString().matches("https?://[^/?#]+/*") || uri.getPort() < 0) {
      throw new IllegalArgumentException(
          "'" + endpoint + "' is not an endpoint such as host:2379 or https://host:2379");
    }
    return uri;
  }
}
