package quorate;

import com.google.gson.JsonObject;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;

/** Keeps a key alive on a lease of its own, and restores it. Closing deletes the key. */
public final class Registration extends Recipe {
  private final String key;
  private final Duration ttl;
  private volatile String value;
  private volatile Session session;
  private volatile boolean ownsKey;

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

    // The watch includes this put, which may have overtaken one with a newer value.
    JsonObject written = write(session, session.lifetime);
    try (WatchStream changes =
        new WatchStream(cluster, Json.key(key), Json.revision(written), session.lifetime)) {
      changes.continueAfter(written);
      changes.next();
      ownsKey = true;
      setWorking();
      boolean isFree = false;
      while (!isFree) {
        isFree = !changes.next().isEmpty() && checkKey();
      }
    } finally {
      ownsKey = false;
    }
  }

  /** Finds out who owns the key, and returns whether nobody does. */
  private boolean checkKey() {
    JsonObject found = cluster.call("kv/range", Json.key(key), Call.Kind.REPEATABLE, session.lifetime);
    List<JsonObject> items = Json.objects(found, "kvs");
    if (items.isEmpty() || !items.get(0).has("lease")) {
      return true;
    }

    // A key with another lease stays, or two processes would overwrite each other forever.
    ownsKey = Json.text(items.get(0), "lease").equals(String.valueOf(session.lease));
    if (ownsKey && !Arrays.equals(Json.item(items.get(0)).value(), Json.utf8(value))) {
      update(session, session.lifetime);
    }
    return false;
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

  private JsonObject write(Session owner, Limit limit) {
    try {
      return cluster.call("kv/put", putRequest(owner), Call.Kind.REPEATABLE, limit);
    } catch (QuorateException e) {
      if (e.code() == Code.NOT_FOUND) {
        owner.lose(e.code(), e.getMessage());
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
