package quorate;

import java.time.Duration;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/**
 * Owns the threads of one client. One of them keeps time by running the registered ticks, which
 * must not block or call the application. Timers would stop while the machine is suspended.
 * Thread-safe.
 */
final class Workers implements Executor {
  static final long TICK_MILLIS = 20;

  private final Set<Runnable> ticks = ConcurrentHashMap.newKeySet();
  private final ThreadPoolExecutor threads = new ThreadPoolExecutor(
      0, Integer.MAX_VALUE, 10, TimeUnit.SECONDS, new SynchronousQueue<>(), task -> {
        Thread thread = new Thread(task, "quorate");
        thread.setDaemon(true);
        return thread;
      });
  private boolean ticking;

  static void warn(String message, Throwable cause) {
    System.getLogger("quorate").log(System.Logger.Level.WARNING, message, cause);
  }

  @Override
  public void execute(Runnable task) {
    threads.execute(task);
  }

  /** Runs a listener's call after the previous one, and returns the new end of that queue. */
  CompletableFuture<Void> after(CompletableFuture<Void> previous, Runnable call) {
    return previous.thenRunAsync(() -> {
      try {
        call.run();
      } catch (RuntimeException | Error e) {
        warn("a listener failed", e);
      }
    }, this);
  }

  synchronized void addTick(Runnable tick) {
    if (!ticking) {
      execute(this::keepTime);
      ticking = true;
    }
    ticks.add(tick);
  }

  void removeTick(Runnable tick) {
    ticks.remove(tick);
  }

  /**
   * Blocks until the timer finds the condition true, and ignores interrupts. A {@link Limit} would
   * wake the calling thread twenty times a second, which is too often if many threads wait.
   */
  void waitUntil(BooleanSupplier condition) {
    CompletableFuture<Void> met = new CompletableFuture<>();
    Runnable tick = () -> {
      if (condition.getAsBoolean()) {
        met.complete(null);
      }
    };
    addTick(tick);
    met.join();
    removeTick(tick);
  }

  /** Ends each thread as soon as it is idle. The wait is short, because a listener may be stuck. */
  void close() {
    threads.setKeepAliveTime(1, TimeUnit.NANOSECONDS);
    Limit limit = new Limit(Duration.ofSeconds(1));
    while (threads.getPoolSize() > 0 && !limit.hasEnded()) {
      limit.sleep(TimeUnit.MILLISECONDS.toNanos(1));
    }
  }

  private void keepTime() {
    while (staysTicking()) {
      try {
        Thread.sleep(TICK_MILLIS);
        ticks.forEach(Runnable::run);
      } catch (InterruptedException | RuntimeException | Error e) { // Every lock needs this thread.
        warn("the timer failed, and continues", e);
      }
    }
  }

  private synchronized boolean staysTicking() {
    ticking = !ticks.isEmpty();
    return ticking;
  }
}
