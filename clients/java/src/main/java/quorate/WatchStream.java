package quorate;

import com.google.gson.JsonObject;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * Receives the messages of a watch, and resumes it on another member without missing or repeating an
 * event. One thread may receive at a time, and any thread may close it.
 */
final class WatchStream implements AutoCloseable {
  final Limit limit;
  private final Cluster cluster;
  private final JsonObject keys;
  private long nextRevision;
  private long catchUpTo;
  private int failures;
  private Call call;
  private Exchange stream; // Null while the watch is disconnected.

  // What the watch has seen of the history.
  private String clusterId;
  private long seenRevision;
  private String historyId = ""; // Empty until a member has reported one.

  WatchStream(Cluster cluster, JsonObject keys, long fromRevision, Limit outer) {
    this.cluster = cluster;
    this.keys = keys;
    nextRevision = fromRevision;
    limit = outer.within(Limit.FOREVER);
  }

  /** Makes the watch fail unless it finds the history from which this response came. */
  void continueAfter(JsonObject response) {
    clusterId = clusterIdOf(response);
    seenRevision = Json.revision(response);
  }

  /** Connects within the client's timeout. If that fails, it closes the watch. */
  void start() {
    try {
      cluster.await(
          CompletableFuture.supplyAsync(this::next, cluster.workers), limit.within(cluster.timeout));
    } catch (QuorateException e) {
      close();
      throw e;
    }
  }

  boolean isConnected() {
    return stream != null;
  }

  /** Returns the events of one message. Returns none after connecting, and after disconnecting. */
  List<Event> next() {
    if (stream == null) {
      if (failures > 0) {
        limit.backOff(failures - 1);
      }
      call = new Call(cluster, Call.Kind.LONG_POLL, limit);
      JsonObject created = call.retry(this::connect);
      try {
        checkHistory(created);
      } catch (QuorateException e) {
        disconnect();
        throw e;
      }
      return List.of();
    }
    try {
      List<Event> events = eventsOf(receive());
      failures = 0;
      return events;
    } catch (QuorateException e) {
      if (e.code() == Code.OUT_OF_RANGE || e.code() == Code.PERMISSION_DENIED) {
        throw e;
      }
      failures++;
      return List.of();
    }
  }

  long revision() {
    return nextRevision - 1;
  }

  /** Identifies the history that the watch has connected to. */
  String history() {
    return clusterId + "/" + historyId;
  }

  boolean isCurrent() {
    return stream != null && revision() >= catchUpTo;
  }

  @Override
  public void close() {
    limit.cancel();
  }

  private JsonObject connect() {
    Json.add(keys, "start_revision", nextRevision, "progress_notify", true, "report_history", true);
    stream = call.open("watch", Json.object("create_request", keys));
    JsonObject message = receive();
    catchUpTo = Json.revision(message);
    if (nextRevision == 0) {
      nextRevision = catchUpTo + 1;
    }
    return message;
  }

  private void disconnect() {
    stream.close();
    stream = null;
  }

  private static String clusterIdOf(JsonObject response) {
    return Json.text(response.getAsJsonObject("header"), "cluster_id");
  }

  /**
   * Notices a restore or an empty disk. If the history has no id of its own, that shows only in the
   * cluster's id, or in a revision that has gone back.
   */
  private void checkHistory(JsonObject created) {
    String reported = Json.text(created, "history_id");
    boolean hasId = !reported.isEmpty() && !reported.equals("0");
    boolean isSame = (clusterId == null || clusterId.equals(clusterIdOf(created)))
        && (!hasId || historyId.isEmpty() || historyId.equals(reported));
    if (isSame && Json.revision(created) < seenRevision) { // A member may lag, but a read does not.
      JsonObject request = Json.object("key", keys.get("key"), "count_only", true);
      JsonObject current = cluster.call("kv/range", request, Call.Kind.REPEATABLE, limit);
      isSame = Json.revision(current) >= seenRevision;
    }
    if (!isSame) {
      throw CompactedException.ofAnotherHistory();
    }
    clusterId = clusterIdOf(created);
    historyId = hasId ? reported : historyId;
    seenRevision = Math.max(seenRevision, Json.revision(created));
  }

  private List<Event> eventsOf(JsonObject message) {
    List<Event> events = new ArrayList<>();
    long seen = Json.revision(message); // A message without events reports progress.
    for (JsonObject event : Json.objects(message, "events")) {
      KeyValue item = Json.item(event.getAsJsonObject("kv"));
      events.add(new Event(item, Json.text(event, "type").equals("DELETE")));
      seen = item.modRevision();
    }
    seenRevision = Math.max(seenRevision, Json.revision(message));
    nextRevision = Math.max(nextRevision, seen + 1);
    return events;
  }

  /** Returns the next message, and disconnects if that fails. */
  private JsonObject receive() {
    try {
      JsonObject message = stream.receive(false);
      if (message.has("compact_revision")) {
        throw new CompactedException(Code.OUT_OF_RANGE, "the history before revision "
            + Json.text(message, "compact_revision") + " was compacted");
      }
      if (Json.flag(message, "canceled")) {
        throw refusal(Json.text(message, "cancel_reason"));
      }
      return message;
    } catch (QuorateException e) {
      disconnect();
      throw e;
    }
  }

  private QuorateException refusal(String reason) {
    Code code = switch (reason.replaceFirst("(?s)^rpc error: code = (\\w+).*", "$1")) {
      case "Unauthenticated" -> Code.UNAUTHENTICATED;
      case "InvalidArgument" -> Code.INVALID_ARGUMENT;
      case "PermissionDenied" -> Code.PERMISSION_DENIED;
      case "Unavailable" -> Code.UNAVAILABLE;
      default -> Code.CANCELLED;
    };
    if (code == Code.UNAUTHENTICATED || code == Code.INVALID_ARGUMENT) {
      call.discardTokens();
    } else if (code == Code.UNAVAILABLE) {
      stream.fail();
    }
    return QuorateException.of(code, reason, false);
  }
}
