package quorate;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/** Describes the instance that {@link QuorateClient#registerService} adds. Immutable. */
public record Service(String name, int port, String address, List<String> tags,
    Map<String, String> meta, Duration ttl) {
  public Service {
    Objects.requireNonNull(name);
    Objects.requireNonNull(address);
    tags = List.copyOf(tags);
    meta = Map.copyOf(meta);
    LockOptions.checkTtl(ttl);
  }

  public static Service of(String name, int port) {
    return new Service(name, port, "", List.of(), Map.of(), Duration.ofSeconds(10));
  }

  /**
   * Sets where others reach the instance. The default is this process's address, as the cluster
   * sees it.
   */
  public Service withAddress(String newAddress) {
    return new Service(name, port, newAddress, tags, meta, ttl);
  }

  public Service withTags(String... newTags) {
    return new Service(name, port, address, List.of(newTags), meta, ttl);
  }

  public Service withMeta(Map<String, String> newMeta) {
    return new Service(name, port, address, tags, newMeta, ttl);
  }

  /**
   * Sets how long the instance stays healthy after this process dies: whole seconds, from 2 s to a
   * day. The default is ten seconds.
   */
  public Service withTtl(Duration newTtl) {
    return new Service(name, port, address, tags, meta, newTtl);
  }
}
