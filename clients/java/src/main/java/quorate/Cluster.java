package quorate;

import com.google.gson.JsonObject;
import java.net.URI;
import java.net.http.HttpClient;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import javax.net.ssl.SSLContext;

/**
 * Sends requests to whichever member works, logs in, and decides which failures are safe to retry.
 * Thread-safe.
 */
final class Cluster {
  private static final Duration CONNECT_TIMEOUT = Duration.ofSeconds(2);
  private static final Duration PROBE_TIMEOUT = Duration.ofSeconds(2);
  // A member that has answered nothing for this long is probed.
  private static final long SILENCE_NANOS = TimeUnit.SECONDS.toNanos(1);
  private static final long RESEND_NANOS = TimeUnit.SECONDS.toNanos(10);
  private static final long BACKOFF_NANOS = TimeUnit.MILLISECONDS.toNanos(50);
  private static final long MAX_BACKOFF_NANOS = TimeUnit.SECONDS.toNanos(1);

  enum Effect {
    /** A read, or a request whose effect does not matter if it fails. */
    REPEATABLE,
    /** A write that the server applies at most once, however often it is sent. */
    DEDUPLICATED,
    /** A write that is sent again only if no member can have executed it. */
    WRITE
  }

  static final class Member {
    final String url;
    volatile long heardAt = System.nanoTime(); // When the member last sent a message.

    Member(String endpoint, boolean tls) {
      String scheme = tls ? "https://" : "http://";
      URI uri = URI.create((endpoint.contains("://") ? endpoint : scheme + endpoint) + "/");
      if (!uri.toString().matches("https?://.*") || uri.getPort() < 0
          || !uri.getPath().matches("/+")) {
        throw new IllegalArgumentException(
            "'" + endpoint + "' is not an endpoint such as host:2379 or https://host:2379");
      }
      url = uri.getScheme() + "://" + uri.getRawAuthority();
    }
  }

  /** Starts the attempt again, without counting it as a failure of the member. */
  private static final class Resend extends RuntimeException {
    private static final long serialVersionUID = 1L;
  }

  /** The token is null until the next login, and empty if authentication is disabled. */
  private record Login(String user, String password, String token) {}

  final Duration timeout;
  private final String space;
  private final HttpClient http;
  private final List<Member> members;
  private final AtomicReference<Member> current;
  private final Map<String, Login> logins = new ConcurrentHashMap<>();
  private volatile boolean closed;

  Cluster(List<String> endpoints, String space, SSLContext tls, Duration timeout) {
    if (endpoints.isEmpty()) {
      throw new IllegalArgumentException("a client needs at least one endpoint");
    }
    this.space = space;
    this.timeout = timeout;
    members = endpoints.stream().map(each -> new Member(each.strip(), tls != null)).toList();
    current = new AtomicReference<>(members.get(0));
    // The handlers of Exchange never block, so they need no threads of their own.
    HttpClient.Builder builder = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1)
        .proxy(HttpClient.Builder.NO_PROXY).connectTimeout(CONNECT_TIMEOUT).executor(Runnable::run);
    http = (tls == null ? builder : builder.sslContext(tls)).build();
  }

  void close() {
    closed = true;
  }

  boolean isClosed() {
    return closed;
  }

  Member current() {
    return current.get();
  }

  /** Sends further requests to the next member, unless another thread has left this one. */
  void failOver(Member member) {
    current.compareAndSet(member, members.get((members.indexOf(member) + 1) % members.size()));
  }

  /** Sends a repeatable request with the default timeout. */
  JsonObject call(String path, JsonObject body) {
    return call(path, body, Effect.REPEATABLE, new Limit(timeout));
  }

  /** Sends a request that neither an earlier interrupt nor a closed client must prevent. */
  JsonObject cleanUp(String path, JsonObject body) {
    boolean interrupted = Thread.interrupted();
    try {
      Limit limit = new Limit(timeout);
      limit.survivesClose = true;
      return call(path, body, Effect.DEDUPLICATED, limit);
    } finally {
      if (interrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }

  /** Sends a repeatable request that waits for other clients. */
  JsonObject await(String path, JsonObject body, Limit limit) {
    Limit longPoll = limit.within(Limit.FOREVER);
    longPoll.isLongPoll = true;
    return call(path, body, Effect.REPEATABLE, longPoll);
  }

  JsonObject call(String path, JsonObject body, Effect effect, Limit limit, Token... fences) {
    return retry(effect, limit, member -> {
      Map<String, String> headers = headers(limit);
      if (fences.length > 0) {
        headers.put("quorate-fence", Json.fences(List.of(fences)));
      }
      return exchange(member, path, body, headers, limit);
    });
  }

  /** Calls {@code attempt} until it succeeds, the limit ends, or a retry is useless or unsafe. */
  <T> T retry(Effect effect, Limit limit, Function<Member, T> attempt) {
    boolean uncertain = false;
    boolean loggedInAgain = false;
    String lastReason = "no request was sent";
    for (int failures = 0; ; ) {
      Member member = current();
      QuorateException failure;
      try {
        check(limit, lastReason);
        return attempt.apply(member);
      } catch (Resend e) {
        continue;
      } catch (CompactedException e) {
        throw e;
      } catch (QuorateException e) {
        failure = e;
      }
      uncertain |= failure.mayHaveHappened() && effect != Effect.REPEATABLE;
      if (!loggedInAgain && isStaleLogin(failure.getMessage()) && !logins.isEmpty()) {
        loggedInAgain = true;
        logins.replaceAll((name, login) -> new Login(login.user, login.password, null));
        continue;
      }
      if (failure.isUnanswered()) {
        failOver(member);
      }
      if (failure.code() != Code.UNAVAILABLE || (uncertain && effect == Effect.WRITE)) {
        QuorateException reported =
            QuorateException.of(failure.code(), failure.getMessage(), uncertain);
        reported.initCause(failure.getCause());
        throw reported;
      }
      loggedInAgain = false;
      lastReason = failure.getMessage();
      if (++failures % members.size() == 0) {
        limit.sleep(Math.min(BACKOFF_NANOS * (failures / members.size()), MAX_BACKOFF_NANOS));
      }
    }
  }

  /** Makes one attempt of a request that has one response. */
  JsonObject exchange(
      Member member, String path, JsonObject body, Map<String, String> headers, Limit limit) {
    try (Exchange exchange = open(member, path, body, headers, limit, true)) {
      return exchange.receive();
    }
  }

  /** Sends a request that fails if its member is stopped or unreachable. */
  Exchange open(Member member, String path, JsonObject body, Map<String, String> headers,
      Limit limit, boolean whole) {
    if (member != current()) { // The login has failed over.
      throw new Resend();
    }
    long sentAt = System.nanoTime();
    return new Exchange(http, member, path, body, headers, whole, () -> {
      check(limit, member.url + " did not answer");
      long now = System.nanoTime();
      if (limit.isLongPoll && now - sentAt >= RESEND_NANOS) {
        throw new Resend();
      }
      if (Math.min(now - sentAt, now - member.heardAt) >= SILENCE_NANOS) {
        probe(member, limit.within(PROBE_TIMEOUT));
      }
    });
  }

  private void probe(Member member, Limit limit) {
    long heardAt = member.heardAt;
    JsonObject body = Json.object("key", new byte[1], "serializable", true);
    try (Exchange probe = new Exchange(http, member, "kv/range", body, spaceHeader(space), true,
        () -> check(limit, member.url + " did not answer"))) {
      probe.receive();
    } catch (QuorateException e) {
      // A refusal also shows that the member works.
      if (member.heardAt == heardAt && e.code() != Code.CANCELLED) {
        throw new UnavailableException(Code.UNAVAILABLE, e.getMessage());
      }
    }
  }

  /** Throws if the client is closed, the thread is interrupted, or the limit has ended. */
  void check(Limit limit, String reason) {
    boolean ended = closed && !limit.survivesClose;
    if (ended || limit.isCancelled() || Thread.currentThread().isInterrupted()) {
      throw new QuorateException(Code.CANCELLED, ended ? "the client is closed" : "cancelled");
    }
    if (limit.remainingNanos() <= 0) {
      throw new UnavailableException(Code.DEADLINE_EXCEEDED, "timed out: " + reason);
    }
  }

  void setLogin(String name, String user, String password) {
    logins.put(name, new Login(user, password, null));
  }

  /** Returns the auth token for a space, after a login if necessary. It may be empty. */
  String authToken(String name, Limit limit) {
    Login login = logins.get(name);
    if (login == null || login.token != null) {
      return login == null ? "" : login.token;
    }
    JsonObject body = Json.object("name", login.user, "password", login.password);
    String token = "";
    try {
      token = Json.text(retry(Effect.REPEATABLE, limit, member ->
          exchange(member, "auth/authenticate", body, spaceHeader(name), limit)), "token");
    } catch (QuorateException e) {
      if (!e.getMessage().contains("authentication is not enabled")) {
        throw e;
      }
    }
    logins.replace(name, login, new Login(login.user, login.password, token));
    return token;
  }

  Map<String, String> headers(Limit limit) {
    Map<String, String> headers = spaceHeader(space);
    String token = authToken(space, limit);
    if (!token.isEmpty()) {
      headers.put("Authorization", token);
    }
    return headers;
  }

  private static boolean isStaleLogin(String message) {
    return message.contains("etcdserver: invalid auth token")
        || message.contains("etcdserver: revision of auth store is old")
        || message.contains("etcdserver: user name is empty");
  }

  private static Map<String, String> spaceHeader(String name) {
    Map<String, String> headers = new HashMap<>();
    if (!name.isEmpty()) {
      headers.put("quorate-space", Json.percentEncode(name));
    }
    return headers;
  }
}
