package quorate;

import java.util.List;

/** Keys in order, and the revision that was read. A watch from the next one misses no change. */
public record Listing(List<KeyValue> items, long revision) {}
