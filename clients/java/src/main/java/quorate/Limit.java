package quorate;

import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/** Ends a request at a deadline, or when it is cancelled. Any thread may cancel it. */
final class Limit {
  /** Longer than any wait, and short enough that sums of times cannot overflow. */
  static final Duration FOREVER = Duration.ofDays(36_500);

  private final CountDownLatch cancelled;
  // A long poll is sent again periodically. Behind a load balancer, its own connection can be dead
  // while probes succeed.
  boolean isLongPoll;
  boolean survivesClose;
  private volatile long deadline;

  Limit(Duration timeout) {
    this(timeout, new CountDownLatch(1));
  }

  private Limit(Duration timeout, CountDownLatch cancelled) {
    this.cancelled = cancelled;
    restart(timeout);
  }

  /** Returns a limit that is cancelled together with this one, and ends no later. */
  Limit within(Duration timeout) {
    Duration remaining = Duration.ofNanos(remainingNanos());
    Limit inner = new Limit(timeout.compareTo(remaining) < 0 ? timeout : remaining, cancelled);
    inner.survivesClose = survivesClose;
    return inner;
  }

  void restart(Duration timeout) {
    deadline = System.nanoTime() + (timeout.compareTo(FOREVER) < 0 ? timeout : FOREVER).toNanos();
  }

  long remainingNanos() {
    return deadline - System.nanoTime();
  }

  void cancel() {
    cancelled.countDown();
  }

  boolean isCancelled() {
    return cancelled.getCount() == 0;
  }

  /** Sleeps, but not past this limit or an interrupt. Keeps the thread's interrupt status. */
  void sleep(long nanos) {
    try {
      cancelled.await(Math.min(nanos, remainingNanos()), TimeUnit.NANOSECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
