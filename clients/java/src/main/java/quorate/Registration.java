package quorate;

import com.google.gson.JsonObject;
import java.time.Duration;

/** Keeps a key alive on a lease of its own, and restores it. Closing deletes the key. */
public final class Registration extends Recipe {
  private final String key;
  private final byte[] value;
  private final Duration ttl;
  private volatile Session session;
  private volatile boolean written;

  Registration(Cluster cluster, String key, String value, Duration ttl) {
    super(cluster);
    this.key = key;
    this.value = Json.utf8(value);
    this.ttl = LockOptions.checkTtl(ttl);
  }

  /** Returns whether the key is written, and its lease is not lost. */
  public boolean isRegistered() {
    return written && session.state() != LockState.LOST;
  }

  @Override
  void step() {
    if (session == null || session.state() == LockState.LOST) {
      session = new Session(cluster, ttl, lifetime);
      session.ownsKey = true;
    }
    try (WatchStream changes =
        new WatchStream(cluster, Json.key(key), write() + 1, session.lifetime)) {
      changes.next();
      written = true;
      established.complete(null);
      // Other writes are ignored, so that two processes with one key do not fight.
      while (written) {
        written = changes.next().stream().noneMatch(Event::deleted);
      }
    } finally {
      written = false;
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

  private long write() {
    JsonObject body = Json.add(Json.key(key), "value", value, "lease", session.lease);
    try {
      return Json.revision(cluster.call("kv/put", body, Call.Kind.REPEATABLE, session.lifetime));
    } catch (QuorateException e) {
      if (e.code() == Code.NOT_FOUND) {
        session.lose(e.code(), e.getMessage());
      }
      throw e;
    }
  }
}
