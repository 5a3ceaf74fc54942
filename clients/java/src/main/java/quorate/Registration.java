package quorate;

import com.google.gson.JsonObject;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;

/**
 * Keeps a key alive on a lease of its own, and restores it. Closing deletes the key.
 *
 * <p>It replaces only the process that had the key at its start. A later owner keeps the key, and
 * so does a key without a lease.
 */
public final class Registration extends Recipe {
  private final String key;
  private final Duration ttl;
  private volatile String value;
  private volatile Session session;
  private volatile boolean ownsKey;
  // The lease of the predecessor, and later its own last one. Null before the first read.
  private Long replaceableLease;

  Registration(Cluster cluster, String key, String value, Duration ttl) {
    super(cluster);
    this.key = key;
    this.value = Objects.requireNonNull(value);
    this.ttl = LockOptions.checkTtl(ttl);
  }

  /** Returns whether the key is this registration's, and not that of another process. */
  public boolean isRegistered() {
    return ownsKey && session.state() != LockState.LOST;
  }

  /**
   * Changes the key's value, or the one that it gets once it is this registration's. After a
   * failure, call it again.
   */
  public void setValue(String newValue) {
    value = Objects.requireNonNull(newValue);
    if (isRegistered()) {
      update(session, lifetime.within(cluster.timeout));
    }
  }

  @Override
  boolean isWorking() {
    return isRegistered();
  }

  @Override
  boolean endsOnRefusal() {
    return false;
  }

  @Override
  void step() {
    if (session == null || session.state() == LockState.LOST) {
      session = new Session(cluster, ttl, lifetime);
      session.ownsKey = true;
    }

    try {
      watchKey(claimKey());
    } finally {
      ownsKey = false;
    }
  }

  /** Claims the key after each change since the read, until the session or the watch fails. */
  private void watchKey(JsonObject read) {
    try (WatchStream changes =
        new WatchStream(cluster, Json.key(key), Json.revision(read) + 1, session.lifetime)) {
      changes.continueAfter(read);
      changes.next();
      setWorking();
      while (true) {
        if (!changes.next().isEmpty()) {
          claimKey();
        }
      }
    }
  }

  /**
   * Writes the key until it is as it should be, or belongs to somebody else. Returns the read that
   * has shown this.
   */
  private JsonObject claimKey() {
    while (true) {
      JsonObject read = cluster.call("kv/range", Json.key(key), Call.Kind.REPEATABLE, session.lifetime);
      List<JsonObject> items = Json.objects(read, "kvs");
      boolean exists = !items.isEmpty();
      JsonObject item = exists ? items.get(0) : new JsonObject();
      long lease = Json.number(item, "lease");
      if (exists && lease == 0 && replaceableLease == null) {
        throw new QuorateException(Code.INVALID_ARGUMENT,
            "the key '" + key + "' is permanent, and a registration would delete it at its end");
      }

      ownsKey = lease == session.lease;
      if (ownsKey || replaceableLease == null) {
        replaceableLease = lease;
      }
      boolean mayWrite = !exists || (lease != 0 && lease == replaceableLease);
      if (!mayWrite || (ownsKey && Arrays.equals(Json.item(item).value(), Json.utf8(value)))) {
        return read;
      }
      replace(Json.number(item, "mod_revision"));
    }
  }

  @Override
  void finish() {
    if (session == null) {
      return;
    }
    session.lifetime.cancel();
    try {
      cluster.call("lease/revoke", Json.object("ID", session.lease));
    } catch (QuorateException e) {
      // The key ends with its TTL.
    }
  }

  /** The comparison makes this safe to repeat, and harmless if it arrives late. */
  private void replace(long modRevision) {
    JsonObject body = Json.object(
        "compare", Json.array(Json.hasRevision(key, modRevision)),
        "success", Json.array(Json.object("request_put", putRequest(session))));
    try {
      cluster.call("kv/txn", body, Call.Kind.REPEATABLE, session.lifetime);
    } catch (QuorateException e) {
      if (e.code() == Code.NOT_FOUND) {
        session.lose(e.code(), e.getMessage());
      }
      throw e;
    }
  }

  /** Writes the value unless another process has taken the key meanwhile. */
  private void update(Session owner, Limit limit) {
    JsonObject body = Json.object(
        "compare", Json.array(Json.add(Json.key(key), "target", "LEASE", "lease", owner.lease)),
        "success", Json.array(Json.object("request_put", putRequest(owner))));
    cluster.call("kv/txn", body, Call.Kind.REPEATABLE, limit);
  }

  private JsonObject putRequest(Session owner) {
    return Json.add(Json.key(key), "value", Json.utf8(value), "lease", owner.lease);
  }
}
