package quorate;

import com.google.gson.JsonObject;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/**
 * Reports changes in revision order. If its member fails, it resumes on another one without missing
 * or repeating an event. One thread may call {@link #next} at a time, and any thread may close it.
 */
public final class Watch implements AutoCloseable {
  private static final long RESUME_DELAY_NANOS = TimeUnit.MILLISECONDS.toNanos(50);

  private final Cluster cluster;
  private final JsonObject keys;
  private final Limit limit;
  private final Deque<Event> events = new ArrayDeque<>();
  private long nextRevision;
  private volatile Exchange stream; // Null while the watch is disconnected.

  Watch(Cluster cluster, JsonObject keys, long fromRevision) {
    this.cluster = cluster;
    this.keys = keys;
    nextRevision = fromRevision;
    limit = new Limit(cluster.timeout);
    cluster.retry(Cluster.Effect.REPEATABLE, limit, this::connect);
    limit.restart(Limit.FOREVER);
  }

  /**
   * Blocks until the next event, however long no member is reachable.
   *
   * @throws CompactedException if history is missing
   * @throws QuorateException with {@link Code#CANCELLED} after {@link #close} or an interrupt
   */
  public Event next() {
    while (events.isEmpty()) {
      if (stream == null) {
        cluster.retry(Cluster.Effect.REPEATABLE, limit, this::connect);
      }
      try {
        addEvents(receive());
      } catch (QuorateException e) {
        if (e.code() == Code.OUT_OF_RANGE || e.code() == Code.PERMISSION_DENIED) {
          throw e;
        }
        limit.sleep(RESUME_DELAY_NANOS);
      }
    }
    return events.remove();
  }

  @Override
  public void close() {
    limit.cancel();
    Exchange open = stream;
    if (open != null) {
      open.close();
    }
  }

  private Void connect(Cluster.Member member) {
    Json.add(keys, "start_revision", nextRevision, "progress_notify", true);
    Map<String, String> headers = cluster.headers(limit);
    // A member without a leader then ends the watch instead of staying silent.
    headers.put("Grpc-Metadata-Hasleader", "true");
    JsonObject body = Json.object("create_request", keys);
    stream = cluster.open(member, "watch", body, headers, limit, false);
    JsonObject created = receive();
    if (nextRevision == 0) {
      nextRevision = Json.revision(created) + 1;
    }
    return null;
  }

  private void addEvents(JsonObject message) {
    long seen = Json.revision(message); // A message without events reports progress.
    for (JsonObject event : Json.objects(message, "events")) {
      KeyValue item = Json.item(event.getAsJsonObject("kv"));
      events.add(new Event(item, Json.text(event, "type").equals("DELETE")));
      seen = item.modRevision();
    }
    nextRevision = Math.max(nextRevision, seen + 1);
  }

  /** Returns the next message, and disconnects if that fails. */
  private JsonObject receive() {
    try {
      cluster.check(limit, "the watch did not start");
      JsonObject message = stream.receive();
      if (message.has("compact_revision")) {
        throw new CompactedException(Code.OUT_OF_RANGE, "the history before revision "
            + Json.text(message, "compact_revision") + " was compacted");
      }
      if (Json.flag(message, "canceled")) {
        String reason = Json.text(message, "cancel_reason");
        boolean denied = reason.contains("permission denied");
        throw new QuorateException(denied ? Code.PERMISSION_DENIED : Code.CANCELLED, reason);
      }
      return message;
    } catch (QuorateException e) {
      if (e.isUnanswered() && !limit.isCancelled()) {
        cluster.failOver(stream.member);
      }
      stream.close();
      stream = null;
      throw e;
    }
  }
}
