package quorate;

import com.google.gson.JsonObject;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;

/** Reads the keys with a prefix in pages, all at one revision. Not thread-safe. */
final class Pages {
  private static final int MAX_PAGE_KEYS = 1000;

  private final Cluster cluster;
  private final JsonObject request;
  private int pageKeys = MAX_PAGE_KEYS;
  private long revision;
  private boolean hasMore = true;

  /** If the revision is zero, the first page determines it. */
  Pages(Cluster cluster, String prefix, long revision) {
    this.cluster = cluster;
    this.revision = revision;
    request = Json.prefix(prefix);
  }

  boolean hasMore() {
    return hasMore;
  }

  long revision() {
    return revision;
  }

  /** Requests the current page. It stays the current one until {@link #accept}. */
  JsonObject read(Limit limit) {
    while (true) {
      Json.add(request, "limit", pageKeys, "revision", revision);
      try {
        return cluster.call("kv/range", request, Call.Kind.REPEATABLE, limit);
      } catch (QuorateException e) {
        if (e.code() == Code.OUT_OF_RANGE) { // The revision is compacted, or a restore has undone it.
          throw new CompactedException(e.code(), e.getMessage());
        }
        if (pageKeys == 1 || !isTooLarge(e)) {
          throw e;
        }
        pageKeys /= 2;
      }
    }
  }

  /** Returns the page's keys, and moves on to the next page. */
  List<KeyValue> accept(JsonObject page) {
    if (revision == 0) {
      revision = Json.revision(page);
    }

    hasMore = Json.flag(page, "more");
    if (hasMore) {
      List<JsonObject> items = Json.objects(page, "kvs");
      // The key may not be UTF-8, so its text would not do.
      byte[] last = Base64.getDecoder().decode(Json.text(items.get(items.size() - 1), "key"));
      Json.add(request, "key", Arrays.copyOf(last, last.length + 1));
    }
    return Json.items(page);
  }

  /** A rate limit has the same code, and smaller pages would only make it worse. */
  private static boolean isTooLarge(QuorateException failure) {
    return failure.code() == Code.RESOURCE_EXHAUSTED && failure.getMessage().contains("the answer");
  }
}
