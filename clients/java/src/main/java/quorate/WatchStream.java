package quorate;

import com.google.gson.JsonObject;
import java.util.ArrayList;
import java.util.List;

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

  WatchStream(Cluster cluster, JsonObject keys, long fromRevision, Limit outer) {
    this.cluster = cluster;
    this.keys = keys;
    nextRevision = fromRevision;
    limit = outer.within(Limit.FOREVER);
  }

  /** Returns the events of one message. Returns none after connecting, and after disconnecting. */
  List<Event> next() {
    if (stream == null) {
      if (failures > 0) {
        limit.backOff(failures - 1);
      }
      call = new Call(cluster, Call.Kind.LONG_POLL, limit);
      return call.retry(this::connect);
    }
    try {
      List<Event> events = eventsOf(receive());
      failures = 0;
      return events;
    } catch (QuorateException e) {
      if (e.code() == Code.OUT_OF_RANGE || e.code() == Code.PERMISSION_DENIED) {
        throw e;
      }
      failures = call.heartbeats ? failures + 1 : 1; // Without heartbeats, silence is normal.
      return List.of();
    }
  }

  long revision() {
    return nextRevision - 1;
  }

  boolean isCurrent() {
    return stream != null && revision() >= catchUpTo;
  }

  @Override
  public void close() {
    limit.cancel();
  }

  private List<Event> connect() {
    Json.add(keys, "start_revision", nextRevision, "progress_notify", true);
    stream = call.open("watch", Json.object("create_request", keys));
    long created = Json.revision(receive());
    catchUpTo = call.heartbeats ? created : 0; // Older members report their progress too rarely.
    if (nextRevision == 0) {
      nextRevision = created + 1;
    }
    return List.of();
  }

  private List<Event> eventsOf(JsonObject message) {
    List<Event> events = new ArrayList<>();
    long seen = Json.revision(message); // A message without events reports progress.
    for (JsonObject event : Json.objects(message, "events")) {
      KeyValue item = Json.item(event.getAsJsonObject("kv"));
      events.add(new Event(item, Json.text(event, "type").equals("DELETE")));
      seen = item.modRevision();
    }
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
      stream.close();
      stream = null;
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
