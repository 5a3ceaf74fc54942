package quorate;

import com.google.gson.JsonObject;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Makes sure that somebody ends the branches that a crash leaves in a database.
 * docs/dev/client-libraries.md has the rules. Thread-safe.
 */
final class RecoveryCheck {
  private static final String COMMON_PREFIX = "quorate/dtx/recover";
  private static final String RECOVERED_PREFIX = "quorate/dtx/recovered/";
  private static final String RECOVERED_BY_CALLER_PREFIX = "quorate/dtx/recovered-by-caller/";
  private static final String REPORT_KEY = "quorate/dtx/recovering";
  private static final Duration MAX_WAIT = Duration.ofSeconds(10);
  private static final Duration POLL_INTERVAL = Duration.ofMillis(200);

  private final Cluster cluster;
  private final boolean recoversItself;
  private final Set<String> passed = ConcurrentHashMap.newKeySet();

  RecoveryCheck(Cluster cluster, boolean recoversItself) {
    this.cluster = cluster;
    this.recoversItself = recoversItself;
  }

  /** Throws if no recovery was ever set up for the database. A success is remembered. */
  void require(String database) {
    if (passed.contains(database)) {
      return;
    }
    if (recoversItself) {
      cluster.call("kv/put", Json.key(RECOVERED_BY_CALLER_PREFIX + database));
    } else if (!hasRecovery(database)) {
      throw new QuorateException(Code.FAILED_PRECONDITION,
          "no recovery was ever set up for the database " + database + ", so a crash could leave"
              + " half a commit: list it in the members' --databases file, or build the client"
              + " with recoversItself() if you end its prepared branches yourself");
    }
    passed.add(database);
  }

  private boolean hasRecovery(String database) {
    JsonObject request = Json.add(Json.prefix(COMMON_PREFIX), "keys_only", true);
    Limit wait = new Limit(MAX_WAIT);
    while (true) {
      List<String> keys =
          Json.items(cluster.call("kv/range", request)).stream().map(KeyValue::key).toList();
      if (keys.stream().anyMatch(key -> key.startsWith(RECOVERED_PREFIX))) {
        return keys.contains(RECOVERED_PREFIX + database);
      }
      if (keys.contains(REPORT_KEY)) { // A recovery of version 0.9.0 writes only its report.
        return true;
      }
      if (wait.hasEnded()) {
        return false;
      }

      // This creates the ledger, by which the members' recovery finds a space.
      cluster.call("dtx/list", Json.object("limit", 1));
      cluster.lifetime.sleep(POLL_INTERVAL.toNanos());
    }
  }
}
