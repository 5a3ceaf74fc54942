package quorate;

import java.util.List;
import java.util.Map;

/** A healthy instance of a service. */
public record Instance(
    String id, String address, int port, List<String> tags, Map<String, String> meta) {
  public Instance {
    tags = List.copyOf(tags);
    meta = Map.copyOf(meta);
  }
}
