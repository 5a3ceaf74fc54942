package quorate;

import com.google.gson.JsonObject;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;

/** Describes how a lock is requested. Immutable: each {@code with} method returns a copy. */
public final class LockOptions {
  private static final Duration MIN_TTL = Duration.ofSeconds(2);
  private static final Duration MAX_TTL = Duration.ofDays(1);
  private static final ThreadLocal<AtomicLong> THREAD_NUMBER =
      ThreadLocal.withInitial(() -> new AtomicLong(Json.randomNumber()));

  final Duration ttl;
  final Duration maxHold;
  final Consumer<LockState> listener; // May be null.
  private final JsonObject fields;

  private LockOptions(
      Duration ttl, Duration maxHold, Consumer<LockState> listener, JsonObject fields) {
    this.ttl = ttl;
    this.maxHold = maxHold;
    this.listener = listener;
    this.fields = fields;
  }

  /** Requests the lock for one holder. By default, the TTL is ten seconds and the wait unlimited. */
  public static LockOptions exclusive() {
    return new LockOptions(Duration.ofSeconds(10), Limit.FOREVER, null, new JsonObject());
  }

  /** Requests the lock as one of any number of readers. */
  public static LockOptions shared() {
    return exclusive().with("mode", "SHARED");
  }

  /** Requests one permit of a semaphore. All concurrent users must pass the same number. */
  public static LockOptions semaphore(int permits) {
    return exclusive().with("mode", "SEMAPHORE", "places", permits);
  }

  static LockOptions partitioned(int partitions) {
    return exclusive().with("mode", "PARTITIONED", "places", partitions);
  }

  /** Sets how long the lock stays held after this process dies: whole seconds, from 2 to 86,400. */
  public LockOptions withTtl(Duration ttl) {
    return new LockOptions(checkTtl(ttl), maxHold, listener, fields);
  }

  /** Makes the lock count as lost after this time. It is released a tenth of the TTL later. */
  public LockOptions withMaxHold(Duration maxHold) {
    if (maxHold.compareTo(Duration.ZERO) <= 0) {
      throw new IllegalArgumentException("the longest hold must be positive");
    }
    return new LockOptions(ttl, maxHold, listener, fields);
  }

  /** Limits the wait, after which {@link LockBusyException} is thrown. Zero only tries. */
  public LockOptions withWait(Duration wait) {
    boolean waits = wait.compareTo(Duration.ZERO) > 0;
    return with("no_wait", !waits, "wait_ms", waits ? Math.max(wait.toMillis(), 1) : 0);
  }

  /** Describes the holder to operators, in at most 256 bytes. */
  public LockOptions withOwner(String owner) {
    return with("owner", owner);
  }

  /** Sets a listener that a worker thread tells when the lock is in doubt, held again, or lost. */
  public LockOptions withListener(Consumer<LockState> listener) {
    return new LockOptions(ttl, maxHold, Objects.requireNonNull(listener), fields);
  }

  /** Stops attributing the lock to the calling thread. Use this if another thread will close it. */
  public LockOptions withoutDeadlockDetection() {
    return with("thread", 0);
  }

  Duration maxWait() {
    boolean limited = fields.has("wait_ms");
    return limited ? Duration.ofMillis(Json.number(fields, "wait_ms")) : Limit.FOREVER;
  }

  JsonObject request() {
    return fields.deepCopy();
  }

  /** Never returns zero, with which the server would treat the whole session as one thread. */
  AtomicLong threadNumber() {
    return fields.has("thread") ? new AtomicLong(Json.randomNumber()) : THREAD_NUMBER.get();
  }

  static Duration checkTtl(Duration ttl) {
    if (ttl.compareTo(MIN_TTL) < 0 || ttl.compareTo(MAX_TTL) > 0 || ttl.getNano() != 0) {
      throw new IllegalArgumentException("the TTL is a whole number of seconds, from 2 s to a day");
    }
    return ttl;
  }

  private LockOptions with(Object... more) {
    return new LockOptions(ttl, maxHold, listener, Json.add(fields.deepCopy(), more));
  }
}
