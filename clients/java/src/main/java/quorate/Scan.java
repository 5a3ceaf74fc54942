package quorate;

import com.google.gson.JsonObject;
import java.util.Iterator;
import java.util.NoSuchElementException;

/**
 * Iterates once over the keys with a prefix, in order, as they were at one revision. It holds one
 * page at a time, and nothing that needs closing. Not thread-safe.
 *
 * <p>{@link #hasNext} and {@link #next} may request a page. They throw {@link CompactedException}
 * if the revision was compacted, or replaced by a restore. After any other exception, calling them
 * again continues the scan.
 */
public final class Scan implements Iterator<KeyValue>, Iterable<KeyValue> {
  private final Cluster cluster;
  private final String prefix;
  private final Pages pages;
  private String history; // Null if the scan has only one page.
  private Iterator<KeyValue> items;

  Scan(Cluster cluster, String prefix) {
    this.cluster = cluster;
    this.prefix = prefix;
    pages = new Pages(cluster, prefix, 0);

    JsonObject first = readPage();
    if (Json.flag(first, "more")) {
      // Only a page that is read between two equal ids is known to belong to that history.
      history = readHistory();
      first = readPage();
    }
    items = pages.accept(first).iterator();
  }

  /** Returns the revision that the scan reads. A watch from the next one misses no change. */
  public long revision() {
    return pages.revision();
  }

  @Override
  public boolean hasNext() {
    while (!items.hasNext() && pages.hasMore()) {
      JsonObject page = readPage();
      if (!readHistory().equals(history)) {
        throw CompactedException.ofAnotherHistory();
      }
      items = pages.accept(page).iterator();
    }
    return items.hasNext();
  }

  @Override
  public KeyValue next() {
    if (!hasNext()) {
      throw new NoSuchElementException();
    }
    return items.next();
  }

  @Override
  public Iterator<KeyValue> iterator() {
    return this;
  }

  private JsonObject readPage() {
    return pages.read(cluster.limit(cluster.timeout));
  }

  /** The server reports the history's id only when it creates a watch. */
  private String readHistory() {
    Limit limit = cluster.limit(cluster.timeout);
    try (WatchStream watch = new WatchStream(cluster, Json.prefix(prefix), 0, limit)) {
      watch.next();
      return watch.history();
    }
  }
}
