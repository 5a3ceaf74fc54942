package quorate;

import com.google.gson.JsonObject;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/** One request with all its attempts. It decides which failures are safe to retry. Not thread-safe. */
final class Call {
  enum Kind {
    /** A read, or a request whose effect does not matter if it fails. */
    REPEATABLE,
    /** A write that the server applies at most once, however often it is sent. */
    DEDUPLICATED,
    /** A write that is sent again only if no member can have executed it. */
    WRITE,
    /** A repeatable request that waits for other clients. */
    LONG_POLL,
    RENEWAL,
    PROBE
  }

  final Kind kind;
  final Limit limit;
  final Map<String, String> headers;
  long silenceMillis = 2_500; // After this much silence, the first attempt has failed.
  int silentAttempts; // Only the timer uses it.
  long sentAt; // When the last attempt was sent, by BootClock.
  private final Cluster cluster;
  private final Map<SharedResult<String>, String> carriedTokens = new HashMap<>();
  private int staleLogins;

  Call(Cluster cluster, Kind kind, Limit limit) {
    this.cluster = cluster;
    this.kind = kind;
    this.limit = limit;
    headers = new HashMap<>(cluster.headers);
    setHeader("quorate-space", Json.percentEncode(cluster.space));
  }

  /** An empty value removes the header. */
  void setHeader(String name, String value) {
    headers.compute(name, (key, old) -> value.isEmpty() ? null : value);
  }

  JsonObject send(String path, JsonObject body) {
    return retry(() -> open(path, body).receive(true));
  }

  /** Calls {@code attempt} until it succeeds, the limit ends, or a retry is useless or unsafe. */
  <T> T retry(Supplier<T> attempt) {
    boolean uncertain = false;
    for (int failures = 0; !limit.hasEnded(); failures++) {
      int staleBefore = staleLogins;
      try {
        return attempt.get();
      } catch (QuorateException e) {
        uncertain |= e.mayHaveHappened() && (kind == Kind.WRITE || kind == Kind.DEDUPLICATED);
        if (staleBefore == 0 && staleLogins > 0) {
          continue;
        }
        if (e.code() != Code.UNAVAILABLE || (uncertain && kind == Kind.WRITE)) {
          throw e.withOutcome(uncertain);
        }
        staleLogins = 0;
        cluster.lastFailure = e.getMessage();
      }
      boolean waitedLong = BootClock.nanos() - sentAt > TimeUnit.SECONDS.toNanos(1);
      limit.backOff(waitedLong ? 0 : failures);
    }
    throw limit.failure(cluster.lastFailure).withOutcome(uncertain);
  }

  /** Starts one attempt, after a login if necessary. */
  Exchange open(String path, JsonObject body) {
    setHeader("Authorization", token(cluster.space));
    return openWithoutLogin(path, body);
  }

  Exchange openWithoutLogin(String path, JsonObject body) {
    return openOn(cluster.pool.take(limit, kind == Kind.LONG_POLL), path, body);
  }

  /** Makes one attempt to renew a lease, and returns whether the lease still exists. */
  boolean renew(long lease, int attempt) {
    setHeader("Authorization", token(cluster.space));
    HttpConnection connection = cluster.pool.takeForRenewal(attempt);
    Exchange exchange = openOn(connection, "lease/keepalive", Json.object("ID", lease));
    return Json.number(exchange.receive(true), "TTL") > 0;
  }

  /** Makes one attempt on a Consul port. */
  ConsulApi.Answer askConsul(String method, String path, String body) {
    return askConsulOn(cluster.pool.take(limit, kind == Kind.LONG_POLL), method, path, body);
  }

  /** Tests a new connection, which joins the pool if it passes. */
  void probe(HttpConnection connection) {
    if (cluster.speaksConsul) {
      askConsulOn(connection, "GET", ConsulApi.PROBE_PATH, "");
    } else {
      openOn(connection, "auth/status", new JsonObject()).receive(true);
    }
  }

  /** Returns the auth token for a space, after a login if necessary. It may be empty. */
  String token(String space) {
    SharedResult<String> login = cluster.logins.get(space);
    if (login == null) {
      return "";
    }
    String token = login.get(limit);
    carriedTokens.put(login, token);
    return token;
  }

  /** Discards the refused tokens, but not newer ones that other calls have obtained. */
  void discardTokens() {
    carriedTokens.forEach(SharedResult::discard);
    staleLogins += carriedTokens.size();
  }

  private Exchange openOn(HttpConnection connection, String path, JsonObject body) {
    return start(connection, "POST", "/v3/" + path, body.toString());
  }

  private ConsulApi.Answer askConsulOn(
      HttpConnection connection, String method, String path, String body) {
    return start(connection, method, "/v1/" + path, body).receiveFromConsul();
  }

  private Exchange start(HttpConnection connection, String method, String target, String body) {
    sentAt = BootClock.nanos();
    return new Exchange(cluster, this, connection, method, target, body);
  }
}
