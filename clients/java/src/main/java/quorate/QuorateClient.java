package quorate;

import com.google.gson.JsonObject;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import javax.net.ssl.SSLContext;

/**
 * A client of one Quorate cluster. Thread-safe.
 *
 * <pre>{@code
 * try (FencedLock lock = client.lock("billing")) {
 *   client.put("billing/total", "12", lock.token());
 * }
 * }</pre>
 *
 * <p>A failed request throws {@link QuorateException}. A write is sent again only if that cannot
 * apply it twice. Otherwise it throws {@link OutcomeUnknownException}. Keys are UTF-8 text.
 */
public final class QuorateClient implements AutoCloseable {
  private static final Duration TRANSACTION_LIMIT = Duration.ofSeconds(30);
  // The server reports the end of a grant but not the next grant, so a vacant election is polled.
  private static final long VACANCY_POLL_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

  /** Collects the settings of a client. */
  public static final class Builder {
    private final List<String> endpoints;
    private String space = "";
    private String user = "";
    private String password = "";
    private SSLContext tls;
    private Duration timeout = Duration.ofSeconds(5);

    private Builder(List<String> endpoints) {
      this.endpoints = endpoints;
    }

    /** Selects a space. By default, the client uses the one that the endpoints serve. */
    public Builder space(String space) {
      this.space = Objects.requireNonNull(space);
      return this;
    }

    /** Logs in as a user. Auth tokens are renewed automatically. */
    public Builder login(String user, String password) {
      this.user = Objects.requireNonNull(user);
      this.password = Objects.requireNonNull(password);
      return this;
    }

    /** Sets the CA and the client's certificate. Endpoints without a scheme then use TLS. */
    public Builder tls(SSLContext tls) {
      this.tls = Objects.requireNonNull(tls);
      return this;
    }

    /** Sets how long a request may take, including failover. The default is five seconds. */
    public Builder timeout(Duration timeout) {
      this.timeout = Objects.requireNonNull(timeout);
      return this;
    }

    /** Returns the client. The first request connects. */
    public QuorateClient build() {
      Cluster cluster = new Cluster(endpoints, space, tls, timeout);
      if (!user.isEmpty()) {
        cluster.setLogin(space, user, password);
      }
      return new QuorateClient(cluster);
    }
  }

  private final Cluster cluster;
  private final Sessions sessions;

  private QuorateClient(Cluster cluster) {
    this.cluster = cluster;
    sessions = new Sessions(cluster);
  }

  /** Each argument lists members, separated by commas: "host:2379" or "https://host:2379". */
  public static Builder builder(String... endpoints) {
    return new Builder(List.of(String.join(",", endpoints).split(",")));
  }

  /** Cancels open requests and watches. Locks that are still held are lost. */
  @Override
  public void close() {
    cluster.close();
  }

  /** Waits for an exclusive lock. Locks are not reentrant. An interrupt withdraws the request. */
  public FencedLock lock(String name) {
    return lock(name, LockOptions.exclusive());
  }

  /**
   * Waits in the lock's queue until the lock is granted.
   *
   * @throws LockBusyException if the options limit the wait, and that time has passed
   * @throws DeadlockException if the request was chosen to break a deadlock
   */
  public FencedLock lock(String name, LockOptions options) {
    return FencedLock.acquire(cluster, sessions, name, options);
  }

  /** Waits until this client leads the election. Others can read the value. Close to resign. */
  public FencedLock campaign(String name, String value) {
    return campaign(name, value, LockOptions.exclusive());
  }

  public FencedLock campaign(String name, String value, LockOptions options) {
    return lock(name, options.withOwner(value));
  }

  /** Returns the current leader of the election, if there is one. */
  public Optional<Leader> leader(String name) {
    return holder(name).map(holder -> leaderOf(name, holder));
  }

  /**
   * Waits for a leader that was elected after {@code last}, or for any leader if that is null. A
   * short-lived leader may be skipped.
   */
  public Leader nextLeader(String name, Leader last) {
    Limit limit = new Limit(Limit.FOREVER);
    while (true) {
      JsonObject holder = holder(name).orElse(null);
      if (holder == null) {
        limit.sleep(VACANCY_POLL_NANOS);
      } else if (last == null || Json.number(holder, "token") > last.token().number()) {
        return leaderOf(name, holder);
      } else {
        JsonObject body = Json.object("name", name, "ticket", holder.get("ticket"));
        cluster.await("locks/await-end", body, limit);
      }
    }
  }

  /** Makes every further write to a key with the prefix need a valid token of the lock. */
  public void guard(String lock, String prefix) {
    JsonObject body = Json.object("name", lock, "prefix", Json.utf8(prefix));
    cluster.call("locks/guard", body, Cluster.Effect.DEDUPLICATED, new Limit(cluster.timeout));
  }

  /** Asks whether a token still holds its lock. False is final; true may be outdated at once. */
  public boolean holds(Token token) {
    JsonObject body = Json.object("name", token.lock(), "token", token.number());
    return Json.flag(cluster.call("locks/check", body), "holds");
  }

  public Optional<KeyValue> get(String key) {
    return Json.items(cluster.call("kv/range", Json.key(key))).stream().findFirst();
  }

  public Listing getPrefix(String prefix) {
    JsonObject response = cluster.call("kv/range", Json.prefix(prefix));
    return new Listing(Json.items(response), Json.revision(response));
  }

  /**
   * Writes a key, and returns its new mod revision.
   *
   * @throws FencedException if one of the tokens is stale
   */
  public long put(String key, byte[] value, Token... fences) {
    return Json.revision(write("kv/put", Json.add(Json.key(key), "value", value), fences));
  }

  public long put(String key, String value, Token... fences) {
    return put(key, Json.utf8(value), fences);
  }

  /** Deletes a key, and returns whether it existed. */
  public boolean delete(String key, Token... fences) {
    return Json.number(write("kv/deleterange", Json.key(key), fences), "deleted") > 0;
  }

  /**
   * Writes a key only if it has the given mod revision, and returns whether it did. A revision of
   * zero means that the key must not exist.
   */
  public boolean compareAndSwap(String key, long modRevision, byte[] value, Token... fences) {
    JsonObject body = Json.object("compare", Json.array(Json.hasRevision(key, modRevision)),
        "success", Json.operations(Map.of(key, value)));
    return Json.flag(write("kv/txn", body, fences), "succeeded");
  }

  public boolean compareAndSwap(String key, long modRevision, String value, Token... fences) {
    return compareAndSwap(key, modRevision, Json.utf8(value), fences);
  }

  /** Starts to watch a key. From revision zero, it reports the changes after this call. */
  public Watch watch(String key, long fromRevision) {
    return new Watch(cluster, Json.key(key), fromRevision);
  }

  /** Starts to watch all keys with a prefix. */
  public Watch watchPrefix(String prefix, long fromRevision) {
    return new Watch(cluster, Json.prefix(prefix), fromRevision);
  }

  /** Runs a transaction across spaces, with a timeout of 30 seconds. */
  public <T> T transact(Function<Draft, T> function) {
    return transact(TRANSACTION_LIMIT, function);
  }

  /**
   * Runs the function, commits its writes in all spaces atomically, and returns its result. If a
   * key that it read has changed, the function runs again, so it should have no other effects. If
   * it throws, nothing is written.
   *
   * @throws TransactionAbortedException if conflicts use up the timeout
   */
  public <T> T transact(Duration timeout, Function<Draft, T> function) {
    return Draft.transact(cluster, new Limit(timeout), function);
  }

  /** Logs in to another space, for that space's keys in {@link #transact}. */
  public void signIn(String space, String user, String password) {
    cluster.setLogin(space, user, password);
    cluster.authToken(space, new Limit(cluster.timeout));
  }

  /** Starts a transaction with databases, with a new id and a limit of 30 seconds. */
  public Transaction begin(Map<String, Database> databases) {
    return begin(databases, null, TRANSACTION_LIMIT);
  }

  /**
   * Starts a transaction in each database. Then run statements on the connections, but do not
   * commit or roll back there.
   *
   * @param databases the participants, under their names in recovery's configuration
   * @param id milliseconds since 1970, a dash, and 1 to 22 letters or digits; null for a new id
   * @param limit the time after which recovery may abort the transaction
   * @throws AlreadyCommittedException if a transaction with this id has committed
   */
  public Transaction begin(Map<String, Database> databases, String id, Duration limit) {
    return new Transaction(cluster, databases, id, limit);
  }

  /** Returns the outcome of a {@link Transaction}. The store keeps outcomes for a day. */
  public Outcome outcome(String transactionId) {
    return Outcome.of(cluster.call("dtx/get", Json.object("id", transactionId)));
  }

  private JsonObject write(String path, JsonObject body, Token... fences) {
    return cluster.call(path, body, Cluster.Effect.WRITE, new Limit(cluster.timeout), fences);
  }

  private Optional<JsonObject> holder(String name) {
    if (name.isEmpty()) {
      throw new IllegalArgumentException("an election needs a name");
    }
    JsonObject response = cluster.call("locks/list", Json.object("name", name, "tickets", 1));
    return Json.objects(response, "locks").stream()
        .flatMap(lock -> Json.objects(lock, "holders").stream()).findFirst();
  }

  private static Leader leaderOf(String name, JsonObject holder) {
    return new Leader(Json.text(holder, "owner"), new Token(name, Json.number(holder, "token")));
  }
}
