package quorate;

import com.google.gson.JsonArray;
import com.google.gson.JsonObject;
import java.nio.charset.StandardCharsets;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * A transaction over SQL databases and keys. Closing it without a commit rolls it back. Not
 * thread-safe.
 *
 * <p>It uses two-phase commit. The decision is one transaction of the store, so it is made once
 * however often it is sent. After every branch is prepared, only the recorded decision may end a
 * branch. If the program dies, recovery reads the decision and ends the branches.
 */
public final class Transaction implements AutoCloseable {
  private final Cluster cluster;
  private final String id;
  private Limit decisionLimit;
  private final JsonObject reference;
  private final Map<String, Database> started = new LinkedHashMap<>();
  private final JsonArray compares = new JsonArray(); // Those of expect and fence.
  private final Map<String, Optional<KeyValue>> reads = new LinkedHashMap<>();
  private final Map<String, byte[]> writes = new LinkedHashMap<>();
  private final List<String> pending = new ArrayList<>();
  private final List<String> remains = new ArrayList<>(); // What the rollback could not undo.
  private boolean ended;

  Transaction(Cluster cluster, Map<String, Database> databases, String ownId, Duration limit) {
    if (limit.toMillis() <= 0) {
      throw new IllegalArgumentException("the limit of a transaction must be positive");
    }
    this.cluster = cluster;
    id = ownId == null ? Json.newTransactionId() : ownId;
    // By then recovery has aborted an undecided transaction, and a working store would report it.
    decisionLimit = cluster.limit(limit.multipliedBy(2));
    JsonArray names = new JsonArray();
    databases.keySet().forEach(names::add);
    JsonObject begun = cluster.call("dtx/begin", Json.object(
        "id", id, "databases", names, "limit_ms", limit.toMillis(), "retry", ownId != null));
    if (Outcome.of(begun) == Outcome.COMMITTED) {
      throw new AlreadyCommittedException(
          Code.ALREADY_EXISTS, "transaction " + id + " has committed before");
    }
    reference = Json.object("id", id, "attempt", Json.number(begun, "attempt"));
    for (JsonObject branch : Json.objects(begun, "branches")) {
      String name = Json.text(branch, "database");
      try {
        databases.get(name).start(new Database.Branch(
            (int) Json.number(branch, "xa_format"), Json.text(branch, "xa_global"),
            Json.text(branch, "xa_qualifier"), Json.text(branch, "postgresql_name"), limit));
      } catch (SQLException | RuntimeException e) {
        throw fail(name, e);
      }
      started.put(name, databases.get(name));
    }
  }

  /** Returns the id to pass to {@link QuorateClient#outcome}. */
  public String id() {
    return id;
  }

  /**
   * Returns the databases that did not confirm the end of their branch. Their connections are
   * closed, and recovery ends the branches.
   */
  public List<String> pending() {
    return List.copyOf(pending);
  }

  /**
   * Returns a key's value, if the key exists. It sees this transaction's own writes. Otherwise it
   * reads the key once, and the commit throws {@link ConflictException} if the key has changed since.
   */
  public Optional<byte[]> get(String key) {
    checkOpen();
    if (writes.containsKey(key)) {
      return Optional.ofNullable(writes.get(key)).map(byte[]::clone);
    }
    return reads.computeIfAbsent(key, cluster::get).map(item -> item.value().clone());
  }

  /** Like {@link #get}, but returns UTF-8 text. */
  public Optional<String> getText(String key) {
    return get(key).map(value -> new String(value, StandardCharsets.UTF_8));
  }

  public void put(String key, byte[] value) {
    checkOpen();
    writes.put(key, value.clone());
  }

  public void put(String key, String value) {
    put(key, Json.utf8(value));
  }

  public void delete(String key) {
    checkOpen();
    writes.put(key, null);
  }

  /** Aborts the commit unless the key then has this mod revision. Zero means that it is absent. */
  public void expect(String key, long modRevision) {
    checkOpen();
    compares.add(Json.hasRevision(key, modRevision));
  }

  /** Aborts the commit unless the token then holds its lock. */
  public void fence(Token token) {
    if (token.number() <= 0) { // A revision of zero would match a free lock.
      throw new IllegalArgumentException("a token's number is positive");
    }
    expect("\0quorate/fence/" + token.lock(), token.number());
  }

  /**
   * Commits all databases and keys.
   *
   * @throws ConflictException if nothing has changed, because a result of {@link #get} is outdated
   * @throws TransactionAbortedException if nothing has changed, for any other reason
   * @throws PartialRollbackException if it was aborted, but changes may remain
   * @throws OutcomeUnknownException if the store did not report the outcome
   */
  public void commit() {
    checkOpen();
    if (cluster.lifetime.isCancelled()) { // Prepared branches would have to wait for recovery.
      rollback("");
      throw aborted("the client is closed");
    }
    for (Map.Entry<String, Database> database : started.entrySet()) {
      try {
        database.getValue().prepare();
      } catch (SQLException | RuntimeException e) {
        throw fail(database.getKey(), e);
      }
    }
    if (decisionLimit.remainingNanos() < cluster.timeout.toNanos()) {
      decisionLimit = cluster.limit(cluster.timeout);
    }
    JsonObject body =
        Json.add(reference.deepCopy(), "compare", allCompares(), "success", Json.operations(writes));
    Outcome outcome = Outcome.UNKNOWN;
    boolean comparesFailed = false;
    String reason = "another client decided it";
    try {
      JsonObject decided =
          cluster.call("dtx/decide", body, Call.Kind.DEDUPLICATED, decisionLimit);
      outcome = Outcome.of(decided);
      comparesFailed = Json.flag(decided, "compares_failed");
      if (comparesFailed) {
        reason = "a key has changed, or a token is stale";
      }
    } catch (QuorateException e) {
      reason = e.getMessage();
      outcome = abort(reason);
    } finally {
      endBranches(outcome);
    }
    if (outcome == Outcome.ABORTED) {
      if (comparesFailed && remains.isEmpty() && onlyReadsFailed()) {
        throw new ConflictException(
            "transaction " + id + " was aborted: a key that it got has changed");
      }
      throw aborted(reason);
    }
    if (outcome == Outcome.UNKNOWN) {
      throw new OutcomeUnknownException(
          Code.UNAVAILABLE, "the outcome of transaction " + id + " is unknown: " + reason);
    }
  }

  /**
   * Rolls the transaction back, unless it has ended.
   *
   * @throws PartialRollbackException if changes may remain
   */
  @Override
  public void close() {
    if (!ended) {
      rollback("");
      if (!remains.isEmpty()) {
        throw aborted("it was closed without a commit");
      }
    }
  }

  private void checkOpen() {
    if (ended) {
      throw new IllegalStateException("the transaction has already ended");
    }
  }

  private JsonArray allCompares() {
    JsonArray all = compares.deepCopy();
    reads.forEach((key, item) ->
        all.add(Json.hasRevision(key, item.map(KeyValue::modRevision).orElse(0L))));
    return all;
  }

  /**
   * The store does not report which compare has failed. A stale token would fail every retry too, so
   * it must not count as a conflict.
   */
  private boolean onlyReadsFailed() {
    if (reads.isEmpty() || compares.isEmpty()) {
      return !reads.isEmpty();
    }
    try {
      return Json.flag(cluster.call("kv/txn", Json.object("compare", compares)), "succeeded");
    } catch (QuorateException e) {
      return true; // The retry finds out.
    }
  }

  private void rollback(String reason) {
    // No commit was requested, so the branches may be rolled back even without the store.
    endBranches(Outcome.ABORTED);
    abort(reason);
  }

  private QuorateException fail(String database, Exception cause) {
    String reason = database + ": " + cause.getMessage();
    rollback(reason);
    QuorateException failure = aborted(reason);
    failure.initCause(cause);
    return failure;
  }

  private QuorateException aborted(String reason) {
    String message = "transaction " + id + " was aborted: " + reason;
    return remains.isEmpty() ? new TransactionAbortedException(Code.ABORTED, message)
        : new PartialRollbackException(message + "; changes may remain in " + remains);
  }

  /** Returns the recorded outcome, which is a commit if an earlier request has decided so. */
  private Outcome abort(String reason) {
    JsonObject body = Json.add(reference.deepCopy(), "why", String.format("%.200s", reason));
    try {
      return Outcome.of(Cluster.despiteInterrupt(() -> cluster.call("dtx/abort", body)));
    } catch (QuorateException e) {
      return Outcome.UNKNOWN;
    }
  }

  private void endBranches(Outcome outcome) {
    ended = true;
    started.forEach((name, database) -> {
      try {
        switch (outcome) {
          case COMMITTED -> database.commit();
          case ABORTED -> database.rollback();
          default -> abandon(name, database);
        }
      } catch (SQLException | RuntimeException e) {
        abandon(name, database);
      }
      database.remainingChanges().ifPresent(cause -> remains.add(name + ": " + cause));
    });
  }

  private void abandon(String name, Database database) {
    pending.add(name);
    try {
      database.abandon();
    } catch (SQLException | RuntimeException e) {
      // The database's own timeout closes the connection.
    }
  }
}
