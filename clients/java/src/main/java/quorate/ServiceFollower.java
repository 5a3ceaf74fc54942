package quorate;

import com.google.gson.JsonArray;
import com.google.gson.JsonObject;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;

/**
 * A local list of the healthy instances of a service. Noticing a frozen member takes up to 15
 * seconds.
 */
public final class ServiceFollower extends Recipe {
  private static final Duration LIST_LIMIT = Duration.ofSeconds(30);
  private static final Duration WAIT = Duration.ofSeconds(10);
  // A member adds up to a sixteenth to the wait.
  private static final Duration QUERY_SILENCE = Duration.ofSeconds(13);
  private static final Duration QUERY_LIMIT = Duration.ofSeconds(15);
  // Limits the work for a service that changes all the time.
  private static final Duration QUERY_PAUSE = Duration.ofMillis(50);

  private final String path;
  private final Consumer<List<Instance>> listener;
  private volatile List<Instance> instances;
  private List<Instance> reported; // Only the listener's calls use it.
  private CompletableFuture<Void> listenerCalls = CompletableFuture.completedFuture(null);

  ServiceFollower(Cluster consul, String name, String tag, Consumer<List<Instance>> listener) {
    super(consul);
    String filter = tag.isEmpty() ? "" : "&tag=" + Json.percentEncode(tag);
    path = "health/service/" + Json.percentEncode(name) + "?passing" + filter;
    this.listener = Objects.requireNonNull(listener);
  }

  /**
   * Returns the list, which is immutable and sorted by id. It sends no request. During an outage,
   * it returns the last known list.
   */
  public List<Instance> instances() {
    return instances;
  }

  @Override
  void step() {
    // A failure may hide a restore, after which the old index means nothing. So a query is never
    // repeated, and the next step lists again.
    Call list = new Call(cluster, Call.Kind.REPEATABLE, lifetime.within(LIST_LIMIT));
    long index = update(list.retry(() -> list.askConsul("GET", path, "")));
    while (true) {
      setWorking();
      lifetime.sleep(QUERY_PAUSE.toNanos());
      index = update(awaitChange(index));
    }
  }

  private ConsulApi.Answer awaitChange(long index) {
    Call query = new Call(cluster, Call.Kind.LONG_POLL, lifetime.within(QUERY_LIMIT));
    query.silenceMillis = QUERY_SILENCE.toMillis();
    ConsulApi.Answer answer;
    try {
      answer = query.askConsul("GET", path + "&index=" + index + "&wait=" + WAIT.toSeconds() + "s", "");
    } catch (QuorateException e) {
      throw e.withOutcome(false);
    }

    long waited = BootClock.nanos() - query.sentAt;
    boolean endedEarly = answer.index() <= index && waited < WAIT.minusSeconds(1).toNanos();
    if (endedEarly) { // The member is stopping, or a proxy does not let queries block.
      throw new UnavailableException(Code.UNAVAILABLE, "a query for the instances ended early");
    }
    return answer;
  }

  /** Stores the answer's list, and returns its index. */
  private long update(ConsulApi.Answer answer) {
    try {
      instances = answer.body().getAsJsonArray().asList().stream()
          .map(entry -> decode(entry.getAsJsonObject()))
          .sorted(Comparator.comparing(Instance::id))
          .toList();
    } catch (RuntimeException e) {
      throw new UnavailableException(Code.UNAVAILABLE, "the answer is not a list of instances");
    }
    listenerCalls = cluster.workers.after(listenerCalls, this::report);
    return answer.index();
  }

  /** Takes the newest list, so that a slow listener skips the lists in between. */
  private void report() {
    List<Instance> newest = instances;
    if (!lifetime.isCancelled() && !newest.equals(reported)) {
      reported = newest;
      listener.accept(newest);
    }
  }

  private static Instance decode(JsonObject entry) {
    JsonObject service = entry.getAsJsonObject("Service");
    String address = Json.text(service, "Address");
    if (address.isEmpty()) {
      address = Json.text(entry.getAsJsonObject("Node"), "Address");
    }

    // Consul writes null for an empty list or map.
    List<String> tags = new ArrayList<>();
    if (service.get("Tags") instanceof JsonArray array) {
      array.forEach(tag -> tags.add(tag.getAsString()));
    }
    Map<String, String> meta = new HashMap<>();
    if (service.get("Meta") instanceof JsonObject object) {
      object.asMap().forEach((name, value) -> meta.put(name, value.getAsString()));
    }
    int port = (int) Json.number(service, "Port");
    return new Instance(Json.text(service, "ID"), address, port, tags, meta);
  }
}
