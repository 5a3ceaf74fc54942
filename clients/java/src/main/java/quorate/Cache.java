package quorate;

import com.google.gson.JsonObject;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;

/** A local copy of the keys with a prefix. It always shows one revision of the store. */
public final class Cache extends Recipe {
  private final String prefix;
  private final Consumer<Event> listener;
  private final SortedMap<String, KeyValue> items = new TreeMap<>(); // Also guards the revision.
  private long revision;
  private volatile boolean current;
  private CompletableFuture<Void> listenerCalls = CompletableFuture.completedFuture(null);

  Cache(Cluster cluster, String prefix, Consumer<Event> listener) {
    super(cluster);
    this.prefix = prefix;
    this.listener = Objects.requireNonNull(listener);
  }

  /** Returns a key by its full name. Do not modify its value. */
  public Optional<KeyValue> get(String key) {
    synchronized (items) {
      return Optional.ofNullable(items.get(key));
    }
  }

  /** Returns all keys, and the revision that the copy has reached. */
  public Listing snapshot() {
    synchronized (items) {
      return new Listing(List.copyOf(items.values()), revision);
    }
  }

  /** Returns whether the cache is connected to a member, and has caught up with it. */
  public boolean isCurrent() {
    return current;
  }

  @Override
  boolean isWorking() {
    return current;
  }

  @Override
  boolean endsOnRefusal() {
    return false;
  }

  @Override
  void step() {
    // A lost connection may hide a restore. The keys are read again as they were at the cache's
    // revision, so no change is skipped.
    JsonObject read;
    try {
      read = list(revision);
    } catch (CompactedException e) {
      read = list(0);
    }

    try (WatchStream changes = new WatchStream(cluster, Json.prefix(prefix), revision + 1, lifetime)) {
      changes.continueAfter(read);
      changes.start();
      while (changes.isConnected()) {
        current = changes.isCurrent();
        setWorking();
        List<Event> events = changes.next();
        apply(events, changes.revision());
      }
    } finally {
      current = false;
    }
    throw new UnavailableException(Code.UNAVAILABLE, "its watch was disconnected");
  }

  /**
   * Applies the differences from the keys at a revision, or from the newest ones. Returns the first
   * response.
   */
  private JsonObject list(long at) {
    Pages pages = new Pages(cluster, prefix, at);
    Map<String, KeyValue> missing = new TreeMap<>(items);
    List<Event> events = new ArrayList<>();
    JsonObject first = null;
    while (pages.hasMore()) {
      JsonObject page = pages.read(lifetime);
      first = first == null ? page : first;
      for (KeyValue item : pages.accept(page)) {
        if (!item.equals(missing.remove(item.key()))) {
          events.add(new Event(item, false));
        }
      }
    }

    long listed = pages.revision();
    for (String key : missing.keySet()) {
      events.add(new Event(new KeyValue(key, new byte[0], listed), true));
    }
    apply(events, listed);
    return first;
  }

  private void apply(List<Event> events, long reached) {
    synchronized (items) {
      for (Event event : events) {
        items.compute(event.item().key(), (key, old) -> event.deleted() ? null : event.item());
      }
      revision = reached;
    }
    for (Event event : events) {
      listenerCalls = cluster.workers.after(listenerCalls, () -> {
        if (!lifetime.isCancelled()) {
          listener.accept(event);
        }
      });
    }
  }
}
