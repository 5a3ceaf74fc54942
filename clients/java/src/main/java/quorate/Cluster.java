package quorate;

import com.google.gson.JsonObject;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import javax.net.ssl.SSLContext;

/** Holds what the parts of one client share, and ends them in order. Thread-safe. */
final class Cluster {
  private static final Map<String, String> GATEWAY_HEADERS =
      Map.of("Grpc-Metadata-Hasleader", "true", "quorate-heartbeat-ms", "1000");

  /** Encloses the limit of every request. It is cancelled when the client has closed. */
  final Limit lifetime = new Limit(Limit.FOREVER);
  /** Encloses the limits of waiters and recipes. It is cancelled when the client starts to close. */
  final Limit accepting = limit(Limit.FOREVER);
  final Workers workers = new Workers();
  final Sessions sessions = new Sessions(this);
  final Set<Recipe> recipes = ConcurrentHashMap.newKeySet();
  final Map<String, SharedResult<String>> logins = new ConcurrentHashMap<>();
  final ConnectionPool pool;
  final String space;
  final Duration timeout;
  final boolean endsRecipesOnRefusal;
  final boolean speaksConsul; // The endpoints are Consul ports, and not JSON gateways.
  final Map<String, String> headers; // Every request has these.
  volatile String lastFailure = "no member answered"; // Explains a timeout.

  static Cluster ofGateways(List<String> endpoints, String space, SSLContext tls, Duration timeout,
      boolean endsRecipesOnRefusal) {
    return new Cluster(endpoints, space, tls, timeout, endsRecipesOnRefusal, null);
  }

  static Cluster ofConsulPorts(
      List<String> endpoints, String token, SSLContext tls, Duration timeout) {
    return new Cluster(endpoints, "", tls, timeout, false, token);
  }

  private Cluster(List<String> endpoints, String space, SSLContext tls, Duration timeout,
      boolean endsRecipesOnRefusal, String consulToken) {
    speaksConsul = consulToken != null;
    headers = speaksConsul ? ConsulApi.headers(consulToken) : GATEWAY_HEADERS;
    this.endsRecipesOnRefusal = endsRecipesOnRefusal;
    this.space = space;
    this.timeout = Duration.ofNanos(Limit.nanos(timeout));
    pool = new ConnectionPool(this, endpoints, tls);
  }

  void close(Duration wait) {
    synchronized (this) {
      if (accepting.isCancelled() && recipes.stream().anyMatch(Recipe::isCurrentThread)) {
        return; // The first caller is waiting for this thread.
      }
      accepting.cancel();
    }
    despiteInterrupt(() -> {
      Limit limit = limit(wait);
      recipes.forEach(recipe -> recipe.join(limit));
      sessions.awaitSettled(limit.within(timeout));
      lifetime.cancel();
      pool.closeIdle();
      workers.close();
      return null;
    });
  }

  Limit limit(Duration duration) {
    return lifetime.within(duration);
  }

  /** Sends a repeatable request with the default timeout. */
  JsonObject call(String path, JsonObject body) {
    return call(path, body, Call.Kind.REPEATABLE, limit(timeout));
  }

  JsonObject call(String path, JsonObject body, Call.Kind kind, Limit limit, Token... fences) {
    Call call = new Call(this, kind, limit);
    call.setHeader("quorate-fence", Json.fences(List.of(fences)));
    return call.send(path, body);
  }

  Optional<KeyValue> get(String key) {
    return Json.items(call("kv/range", Json.key(key))).stream().findFirst();
  }

  /** Runs a cleanup that an earlier interrupt must not prevent. */
  static <T> T despiteInterrupt(Supplier<T> cleanup) {
    boolean interrupted = Thread.interrupted();
    try {
      return cleanup.get();
    } finally {
      if (interrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }

  /** Returns the future's result. Throws its exception, or that of the limit. */
  <T> T await(CompletableFuture<T> future, Limit limit) {
    if (!limit.await(future)) {
      throw limit.failure(lastFailure);
    }
    try {
      return future.join();
    } catch (CompletionException e) {
      throw e.getCause() instanceof RuntimeException cause ? cause : e;
    }
  }

  void setLogin(String name, Callable<Credentials> credentials) {
    logins.put(name, new SharedResult<>(this, () -> logIn(name, credentials)));
  }

  private String logIn(String name, Callable<Credentials> source) {
    JsonObject body;
    try {
      FutureTask<Credentials> asking = new FutureTask<>(source);
      workers.execute(asking);
      Credentials credentials = asking.get(timeout.toNanos(), TimeUnit.NANOSECONDS);
      body = Json.object("name", credentials.user(), "password", credentials.password());
    } catch (Exception e) {
      throw new QuorateException(Code.UNKNOWN, "the function for the credentials has failed: " + e);
    }

    Call call = new Call(this, Call.Kind.REPEATABLE, lifetime);
    call.setHeader("quorate-space", Json.percentEncode(name));
    try {
      return Json.text(
          call.retry(() -> call.openWithoutLogin("auth/authenticate", body).receive(true)), "token");
    } catch (QuorateException e) {
      if (e.code() != Code.FAILED_PRECONDITION) {
        throw e;
      }
      return ""; // Authentication is disabled.
    }
  }
}
