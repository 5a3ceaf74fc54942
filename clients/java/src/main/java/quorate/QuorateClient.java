package quorate;

import com.google.gson.JsonObject;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.function.Consumer;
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

  /** Collects the settings of a client. */
  public static final class Builder {
    private final List<String> endpoints;
    private List<String> consulEndpoints = List.of();
    private String consulToken = "";
    private String space = "";
    private Callable<Credentials> credentials; // Null without a login.
    private boolean endsRecipesOnRefusal;
    private boolean recoversItself;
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

    /** Lists the members' Consul ports, such as "host:8500". The recipes for services need them. */
    public Builder consulEndpoints(String... ports) {
      String joined = String.join(",", ports);
      consulEndpoints = joined.isEmpty() ? List.of() : List.of(joined.split(","));
      return this;
    }

    /** Sets the token for the Consul ports, if they have ACLs. */
    public Builder consulToken(String token) {
      consulToken = Objects.requireNonNull(token);
      return this;
    }

    /** Logs in as a user. Auth tokens are renewed automatically. */
    public Builder login(String user, String password) {
      Objects.requireNonNull(password);
      credentials = user.isEmpty() ? null : () -> new Credentials(user, password);
      return this;
    }

    /** Asks for the user and the password at each login, on a worker thread. */
    public Builder login(Callable<Credentials> credentials) {
      this.credentials = Objects.requireNonNull(credentials);
      return this;
    }

    /** Lets a refusal end a candidate, an observer, a share or a periodic job after its start too. */
    public Builder endRecipesOnRefusal() {
      endsRecipesOnRefusal = true;
      return this;
    }

    /**
     * Lets {@link QuorateClient#begin} succeed even if no recovery was ever set up for a database.
     * The program must then end the prepared branches that a crash leaves there.
     */
    public Builder recoversItself() {
      recoversItself = true;
      return this;
    }

    /** Sets the CA and the client's certificate. Endpoints without a scheme then use TLS. */
    public Builder tls(SSLContext tls) {
      this.tls = Objects.requireNonNull(tls);
      return this;
    }

    /** Reads them from PEM files. Without a client certificate, the last two are null. */
    public Builder tls(Path ca, Path certificate, Path key) {
      return tls(PemFiles.load(ca, certificate, key));
    }

    /** Sets how long a request may take, including failover. The default is five seconds. */
    public Builder timeout(Duration timeout) {
      this.timeout = Objects.requireNonNull(timeout);
      return this;
    }

    /** Returns the client. The first request connects. */
    public QuorateClient build() {
      Cluster cluster = Cluster.ofGateways(endpoints, space, tls, timeout, endsRecipesOnRefusal);
      if (credentials != null) {
        cluster.setLogin(space, credentials);
      }
      Cluster consul = consulEndpoints.isEmpty()
          ? null : Cluster.ofConsulPorts(consulEndpoints, consulToken, tls, timeout);
      return new QuorateClient(cluster, consul, new RecoveryCheck(cluster, recoversItself));
    }
  }

  private final Cluster cluster;
  private final Cluster consul; // Null without Consul endpoints.
  private final RecoveryCheck recovery;

  private QuorateClient(Cluster cluster, Cluster consul, RecoveryCheck recovery) {
    this.cluster = cluster;
    this.consul = consul;
    this.recovery = recovery;
  }

  /** Each argument lists members, separated by commas: "host:2379" or "https://host:2379". */
  public static Builder builder(String... endpoints) {
    return new Builder(List.of(String.join(",", endpoints).split(",")));
  }

  /** Takes the settings for the connections from a file of {@code quorate credentials create}. */
  public static Builder fromProfile(Path file) {
    Profile profile = Profile.read(file);
    return builder(profile.endpoints()).space(profile.space()).tls(profile.tls())
        .consulEndpoints(profile.consulEndpoints()).consulToken(profile.consulToken());
  }

  /** Uses the profile that the variable QUORATE_PROFILE names. */
  public static Builder fromProfile() {
    String file = System.getenv().getOrDefault("QUORATE_PROFILE", "");
    if (file.isEmpty()) {
      throw new IllegalArgumentException("the variable QUORATE_PROFILE is not set");
    }
    return fromProfile(Path.of(file));
  }

  /**
   * Withdraws the waiters, stops the recipes, waits for their functions, and releases their locks.
   * Then cancels open requests and watches, and ends the client's threads. Other held locks are
   * lost but not released, because their holders may still be running.
   */
  @Override
  public void close() {
    close(Limit.FOREVER);
  }

  /** Like {@link #close()}, but after the timeout the recipes' locks are left to expire. */
  public void close(Duration timeout) {
    if (consul == null) {
      cluster.close(timeout);
      return;
    }

    // The instances are removed while the other recipes stop, so both share the timeout.
    Limit limit = new Limit(timeout);
    consul.accepting.cancel();
    cluster.close(timeout);
    consul.close(Duration.ofNanos(limit.remainingNanos()));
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
    return cluster.sessions.acquire(name, options, cluster.accepting);
  }

  /** Returns a reusable lock. Its own methods limit the wait, and the options do not. */
  public Mutex mutex(String name, LockOptions options) {
    return new Mutex(cluster, name, options, false);
  }

  /** Returns a reusable lock that its holding thread may acquire again. */
  public Mutex reentrantMutex(String name, LockOptions options) {
    return new Mutex(cluster, name, options, true);
  }

  /**
   * Runs the task whenever this process leads, and stops it if the leadership is in doubt or lost.
   * After the task has returned, the recipe resigns and stands again.
   */
  public Recipe lead(String name, String value, Duration ttl, Run.Task task) {
    LockOptions options = LockOptions.exclusive().withTtl(ttl).withOwner(value);
    return new Election(cluster, name).candidate(options, task).start();
  }

  /** Shares partitions with a TTL of ten seconds. */
  public Share share(String name, int partitions, Share.Task task) {
    return startShare(name, LockOptions.partitioned(partitions), task);
  }

  /**
   * Shares the partitions 0 to {@code partitions - 1} among the living processes, and runs the task
   * for each one that this process gets. A task that ends by itself is started again after a pause.
   * If the other processes use another number of partitions, the recipe ends with a refusal.
   *
   * @param owner describes this process to operators
   * @param ttl how long its partitions stay with this process after it has died
   */
  public Share share(String name, int partitions, String owner, Duration ttl, Share.Task task) {
    return startShare(name, LockOptions.partitioned(partitions).withOwner(owner).withTtl(ttl), task);
  }

  /** Reports the current leader or a vacancy, and then each change. */
  public Recipe observe(String name, Consumer<Optional<Leader>> listener) {
    return new Election(cluster, name).observer(listener).start();
  }

  /** Runs the task at most once in each period among all processes, and stops it after a loss. */
  public Recipe oncePer(String name, Duration period, Duration ttl, Run.Task task) {
    return oncePer(name, Schedule.every(period), ttl, task);
  }

  public Recipe oncePer(String name, Schedule schedule, Duration ttl, Run.Task task) {
    LockOptions options = LockOptions.exclusive().withTtl(ttl);
    return new PeriodicJob(cluster, name, schedule, options, task).start();
  }

  /** Keeps a key alive for as long as this process lives. Returns once the key is written. */
  public Registration register(String key, String value, Duration ttl) {
    return register(key, value, ttl, Limit.FOREVER);
  }

  public Registration register(String key, String value, Duration ttl, Duration timeout) {
    return Recipe.establish(new Registration(cluster, key, value, ttl), timeout);
  }

  /** Keeps a local copy of the keys with a prefix. Returns once they are listed. */
  public Cache cache(String prefix) {
    return cache(prefix, event -> {}, Limit.FOREVER);
  }

  /** The listener gets the listed keys and then each change, in order, on a worker thread. */
  public Cache cache(String prefix, Consumer<Event> listener, Duration timeout) {
    return Recipe.establish(new Cache(cluster, prefix, listener), timeout);
  }

  /** Follows the members that register under a prefix. Returns once they are listed. */
  public Group group(String prefix) {
    return new Group(prefix, cache(prefix));
  }

  public Group group(String prefix, Consumer<Event> listener, Duration timeout) {
    return new Group(prefix, cache(prefix, listener, timeout));
  }

  /** Keeps an instance of a service while this process lives. Returns once it is registered. */
  public ServiceRegistration registerService(Service service) {
    return registerService(service, Limit.FOREVER);
  }

  public ServiceRegistration registerService(Service service, Duration timeout) {
    return Recipe.establish(new ServiceRegistration(consulFor(service.name()), service), timeout);
  }

  /** Keeps a local list of the healthy instances of a service. Returns once they are listed. */
  public ServiceFollower followService(String name) {
    return followService(name, "");
  }

  /** Unless the tag is empty, only instances with that tag count. */
  public ServiceFollower followService(String name, String tag) {
    return followService(name, tag, instances -> {}, Limit.FOREVER);
  }

  /**
   * The listener gets the first list and then each different one, on a worker thread. If it is
   * slow, it skips to the newest list.
   */
  public ServiceFollower followService(
      String name, String tag, Consumer<List<Instance>> listener, Duration timeout) {
    return Recipe.establish(new ServiceFollower(consulFor(name), name, tag, listener), timeout);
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
    return new Election(cluster, name).await(leader -> true, cluster.lifetime);
  }

  /**
   * Waits for a leader that was elected after {@code last}, or for any leader if that is null. A
   * short-lived leader may be skipped.
   */
  public Leader nextLeader(String name, Leader last) {
    return nextLeader(name, last, Limit.FOREVER);
  }

  /** Throws {@link UnavailableException} if there is no such leader within the timeout. */
  public Leader nextLeader(String name, Leader last, Duration timeout) {
    long after = last == null ? 0 : last.token().number();
    return new Election(cluster, name).await(
        leader -> leader.isPresent() && leader.get().token().number() > after,
        cluster.limit(timeout)).orElseThrow();
  }

  /** Makes every further write to a key with the prefix need a valid token of the lock. */
  public void guard(String lock, String prefix) {
    JsonObject body = Json.object("name", lock, "prefix", Json.utf8(prefix));
    cluster.call("locks/guard", body, Call.Kind.DEDUPLICATED, cluster.limit(cluster.timeout));
  }

  /** Asks whether a token still holds its lock. False is final; true may be outdated at once. */
  public boolean holds(Token token) {
    return Json.flag(cluster.call("locks/check", Json.token(token)), "holds");
  }

  public Optional<KeyValue> get(String key) {
    return cluster.get(key);
  }

  public Listing getPrefix(String prefix) {
    JsonObject response = cluster.call("kv/range", Json.prefix(prefix));
    return new Listing(Json.items(response), Json.revision(response));
  }

  /** Reads the first page of the keys with a prefix. Unlike a listing, it suits any number of keys. */
  public Scan scan(String prefix) {
    return new Scan(cluster, prefix);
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

  /** Writes a key that ends after the TTL, which is rounded up to whole seconds and never renewed. */
  public long put(String key, byte[] value, Duration ttl, Token... fences) {
    if (ttl.compareTo(Duration.ZERO) <= 0) {
      throw new IllegalArgumentException("the TTL must be positive");
    }

    long seconds = ttl.getNano() == 0 ? ttl.getSeconds() : ttl.getSeconds() + 1;
    Limit limit = cluster.limit(cluster.timeout);
    JsonObject granted =
        cluster.call("lease/grant", Json.object("TTL", seconds), Call.Kind.REPEATABLE, limit);
    long lease = Json.number(granted, "ID");
    JsonObject body = Json.add(Json.key(key), "value", value, "lease", lease);
    try {
      return Json.revision(cluster.call("kv/put", body, Call.Kind.WRITE, limit, fences));
    } catch (QuorateException e) {
      if (!e.mayHaveHappened()) {
        revokeUnused(lease, limit);
      }
      throw e;
    }
  }

  public long put(String key, String value, Duration ttl, Token... fences) {
    return put(key, Json.utf8(value), ttl, fences);
  }

  /**
   * Adds to the decimal 64-bit integer that a key holds, and returns the new value. A missing key
   * counts as zero. A restore lowers the value, so it is not a unique id.
   *
   * @throws QuorateException with FAILED_PRECONDITION if the value is no such integer, or overflows
   */
  public long increment(String key, long by, Token... fences) {
    return Json.number(write("kv/increment", Json.add(Json.key(key), "by", by), fences), "value");
  }

  /** Adds one. */
  public long increment(String key, Token... fences) {
    return increment(key, 1, fences);
  }

  /** Deletes all keys with a prefix atomically, and returns their number. */
  public long deletePrefix(String prefix, Token... fences) {
    if (prefix.isEmpty()) {
      throw new IllegalArgumentException("an empty prefix would delete all keys");
    }
    return Json.number(write("kv/deleterange", Json.prefix(prefix), fences), "deleted");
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
    JsonObject body = Json.swap(key, modRevision, value);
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
    return Draft.transact(cluster, cluster.limit(timeout), function);
  }

  /** Logs in to another space, for that space's keys in {@link #transact}. */
  public void signIn(String space, String user, String password) {
    cluster.setLogin(space, () -> new Credentials(user, password));
    cluster.logins.get(space).get(cluster.limit(cluster.timeout));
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
   * @throws QuorateException with FAILED_PRECONDITION if no recovery was ever set up for a database
   */
  public Transaction begin(Map<String, Database> databases, String id, Duration limit) {
    databases.keySet().forEach(recovery::require);
    return new Transaction(cluster, databases, id, limit);
  }

  /** Returns the outcome of a {@link Transaction}. The store keeps outcomes for a day. */
  public Outcome outcome(String transactionId) {
    return Outcome.of(cluster.call("dtx/get", Json.object("id", transactionId)));
  }

  private Cluster consulFor(String service) {
    if (consul == null) {
      throw new QuorateException(Code.FAILED_PRECONDITION,
          "services need the cluster's Consul endpoints: use a profile from `quorate credentials "
              + "create NAME --service SERVICE`, or call the builder's consulEndpoints");
    }
    if (service.isEmpty()) {
      throw new QuorateException(Code.INVALID_ARGUMENT, "a service needs a name");
    }
    return consul;
  }

  private Share startShare(String name, LockOptions options, Share.Task task) {
    Share share = new Share(cluster, name, options, task);
    share.start();
    return share;
  }

  private void revokeUnused(long lease, Limit limit) {
    try {
      cluster.call("lease/revoke", Json.object("ID", lease), Call.Kind.REPEATABLE, limit);
    } catch (QuorateException e) {
      // The lease ends with its TTL.
    }
  }

  private JsonObject write(String path, JsonObject body, Token... fences) {
    return cluster.call(path, body, Call.Kind.WRITE, cluster.limit(cluster.timeout), fences);
  }
}
