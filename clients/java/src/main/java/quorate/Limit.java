package quorate;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** Ends a wait at a deadline, or when it or an enclosing limit is cancelled. Thread-safe. */
final class Limit {
  /** Longer than any wait, and short enough that sums of times cannot overflow. */
  static final Duration FOREVER = Duration.ofDays(36_500);
  private static final long POLL_NANOS = TimeUnit.MILLISECONDS.toNanos(50);

  private final Limit outer;
  private final long deadline;
  private volatile boolean cancelled;

  Limit(Duration timeout) {
    this(null, nanos(timeout));
  }

  private Limit(Limit outer, long nanos) {
    this.outer = outer;
    deadline = System.nanoTime() + nanos;
  }

  static long nanos(Duration time) {
    return time.isNegative() ? 0 : (time.compareTo(FOREVER) < 0 ? time : FOREVER).toNanos();
  }

  /** Returns a limit that ends no later than this one. Cancelling it does not affect this one. */
  Limit within(Duration timeout) {
    return new Limit(this, Math.min(nanos(timeout), remainingNanos()));
  }

  long remainingNanos() {
    return deadline - System.nanoTime();
  }

  void cancel() {
    cancelled = true;
  }

  boolean isCancelled() {
    return cancelled || (outer != null && outer.isCancelled());
  }

  /** Returns whether the calling thread must stop waiting, which it also must after an interrupt. */
  boolean hasEnded() {
    return isCancelled() || Thread.currentThread().isInterrupted() || remainingNanos() <= 0;
  }

  /** Returns the exception for a wait that this limit has ended. */
  QuorateException failure(String reason) {
    if (isCancelled() || Thread.currentThread().isInterrupted()) {
      return new QuorateException(Code.CANCELLED, "interrupted or closed");
    }
    return new UnavailableException(Code.DEADLINE_EXCEEDED, "timed out: " + reason);
  }

  /** Returns whether the future was done within this limit. Keeps the interrupt status. */
  boolean await(Future<?> future) {
    while (!future.isDone() && !hasEnded()) {
      try {
        future.get(Math.min(POLL_NANOS, remainingNanos()), TimeUnit.NANOSECONDS);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
      } catch (ExecutionException | TimeoutException e) {
        // The loop's condition tells these apart.
      }
    }
    return future.isDone();
  }

  /** Waits for the future, and returns true at the deadline. Throws if the wait is cancelled. */
  boolean timesOut(Future<?> future) {
    boolean done = await(future);
    if (!done && (isCancelled() || Thread.currentThread().isInterrupted())) {
      throw failure("");
    }
    return !done;
  }

  void sleep(long nanos) {
    within(Duration.ofNanos(nanos)).await(new CompletableFuture<>());
  }

  /** Pauses with jitter, for a time that doubles with each earlier failure from 50 ms to 1 s. */
  void backOff(int earlierFailures) {
    long most = TimeUnit.MILLISECONDS.toNanos(Math.min(50 << Math.min(earlierFailures, 5), 1000));
    sleep(ThreadLocalRandom.current().nextLong(most / 2, most));
  }
}
