package quorate;

import com.google.gson.JsonArray;
import com.google.gson.JsonObject;
import com.google.gson.JsonPrimitive;
import java.util.HexFormat;
import java.util.concurrent.TimeUnit;

/**
 * Keeps an instance of a service in the catalog, and restores it. Closing removes the instance.
 *
 * <p>The state is WORKING only while the last successful renewal is younger than the TTL.
 */
public final class ServiceRegistration extends Recipe {
  private final String id = HexFormat.of().toHexDigits(Json.randomNumber());
  private final String path;
  private final String body;
  private final long ttl;
  private volatile long renewedAt; // When the last successful renewal was sent, by BootClock.

  ServiceRegistration(Cluster consul, Service service) {
    super(consul);
    path = "quorate/instance/" + Json.percentEncode(service.name()) + "/" + id;
    body = encode(service).toString();
    ttl = service.ttl().toNanos();
  }

  /** Returns the instance's random id, which followers see as {@link Instance#id}. */
  public String id() {
    return id;
  }

  @Override
  boolean isWorking() {
    return BootClock.nanos() - renewedAt < ttl;
  }

  @Override
  void step() {
    Call renewal = new Call(cluster, Call.Kind.REPEATABLE, lifetime.within(cluster.timeout));
    // This leaves half of the TTL for other members.
    renewal.silenceMillis = Math.min(TimeUnit.NANOSECONDS.toMillis(ttl / 6), renewal.silenceMillis);
    renewal.retry(() -> renewal.askConsul("PUT", path, body));

    renewedAt = renewal.sentAt;
    setWorking();
    long due = renewedAt + ttl / 3;
    cluster.workers.waitUntil(() -> lifetime.isCancelled() || BootClock.nanos() >= due);
  }

  @Override
  void finish() {
    Call removal = new Call(cluster, Call.Kind.DEDUPLICATED, cluster.limit(cluster.timeout));
    try {
      removal.retry(() -> removal.askConsul("DELETE", path, ""));
    } catch (QuorateException e) {
      if (established.isDone() && !established.isCompletedExceptionally()) {
        Workers.warn("an instance was not removed, and ends with its TTL: " + e.getMessage(), null);
      }
    }
  }

  private static JsonObject encode(Service service) {
    JsonArray tags = new JsonArray();
    service.tags().forEach(tags::add);
    JsonObject meta = new JsonObject();
    service.meta().forEach(meta::addProperty);
    return Json.object("Address", service.address(), "Port", new JsonPrimitive(service.port()),
        "Tags", tags, "Meta", meta, "TTL", service.ttl().toSeconds() + "s");
  }
}
