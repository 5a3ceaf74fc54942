package quorate;

import java.time.Duration;
import java.util.SortedMap;
import java.util.TreeMap;

/** Lists and follows the processes that have registered under a prefix. Thread-safe. */
public final class Group implements AutoCloseable {
  private final String prefix;
  private final Cache cache;

  Group(String prefix, Cache cache) {
    this.prefix = prefix;
    this.cache = cache;
  }

  /** Registers a member until the registration or the client is closed. */
  public Registration join(String name, String value, Duration ttl) {
    return join(name, value, ttl, Limit.FOREVER);
  }

  public Registration join(String name, String value, Duration ttl, Duration timeout) {
    return Recipe.establish(new Registration(cache.cluster, prefix + name, value, ttl), timeout);
  }

  /** Returns the members' names, without the prefix, and their values. */
  public SortedMap<String, String> members() {
    SortedMap<String, String> members = new TreeMap<>();
    for (KeyValue item : cache.snapshot().items()) {
      members.put(item.key().substring(prefix.length()), item.text());
    }
    return members;
  }

  public boolean isCurrent() {
    return cache.isCurrent();
  }

  public Recipe.State state() {
    return cache.state();
  }

  /** Stops following the members. Registrations stay. */
  @Override
  public void close() {
    cache.close();
  }
}
