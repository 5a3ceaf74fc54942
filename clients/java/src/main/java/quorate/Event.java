package quorate;

/** One change of a key. After a deletion, the item's value is empty. */
public record Event(KeyValue item, boolean deleted) {}
