package quorate;

import com.google.gson.JsonObject;
import java.time.Duration;
import java.util.Objects;
import java.util.function.Consumer;

/** Describes how a lock is requested. Immutable: each {@code with} method returns a copy. */
public final class LockOptions {
  private static final Duration MIN_TTL = Duration.ofSeconds(2);
  private static final Duration MAX_TTL = Duration.ofDays(1);
  private static final ThreadLocal<Long> THREAD_NUMBER = ThreadLocal.withInitial(Json::randomNumber);

  final Duration ttl;
  final Consumer<LockState> listener;
  private final JsonObject fields;

  private LockOptions(Duration ttl, Consumer<LockState> listener, JsonObject fields) {
    this.ttl = ttl;
    this.listener = listener;
    this.fields = fields;
  }

  /** Requests the lock for one holder. By default, the TTL is ten seconds and the wait unlimited. */
  public static LockOptions exclusive() {
    return new LockOptions(Duration.ofSeconds(10), state -> {}, new JsonObject());
  }

  /** Requests the lock as one of any number of readers. */
  public static LockOptions shared() {
    return exclusive().with("mode", "SHARED");
  }

  /** Requests one permit of a semaphore. All concurrent users must pass the same number. */
  public static LockOptions semaphore(int permits) {
    return exclusive().with("mode", "SEMAPHORE", "places", permits);
  }

  /** Sets how long the lock stays held after this process dies: whole seconds, from 2 to 86,400. */
  public LockOptions withTtl(Duration ttl) {
    if (ttl.compareTo(MIN_TTL) < 0 || ttl.compareTo(MAX_TTL) > 0 || ttl.getNano() != 0) {
      throw new IllegalArgumentException("the TTL is a whole number of seconds, from 2 s to a day");
    }
    return new LockOptions(ttl, listener, fields);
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

  /**
   * Sets a listener that is told when the lock is in doubt, held again, or lost. Keep it short,
   * because its thread also renews the lock.
   */
  public LockOptions withListener(Consumer<LockState> listener) {
    return new LockOptions(ttl, Objects.requireNonNull(listener), fields);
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
    JsonObject request = fields.deepCopy();
    return request.has("thread") ? request : Json.add(request, "thread", THREAD_NUMBER.get());
  }

  private LockOptions with(Object... more) {
    return new LockOptions(ttl, listener, Json.add(fields.deepCopy(), more));
  }
}
