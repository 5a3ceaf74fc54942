package quorate;

import java.time.Instant;
import java.util.function.BooleanSupplier;

/** One call of the application's function under a recipe's lock. Thread-safe. */
public final class Run {
  /** The function of a recipe. Its thread is interrupted once if it must stop. */
  @FunctionalInterface
  public interface Task {
    void run(Run run) throws Exception;
  }

  private final Token token;
  private final Instant start;
  private final BooleanSupplier mustStop;
  private final Thread thread = Thread.currentThread();
  private boolean stopping;

  Run(Token token, Instant start, BooleanSupplier mustStop) {
    this.token = token;
    this.start = start;
    this.mustStop = mustStop;
  }

  /** Returns the fencing token. Pass it to every write that the function makes. */
  public Token token() {
    return token;
  }

  /** Returns the start of the job's period. In other recipes, it is the start of this call. */
  public Instant start() {
    return start;
  }

  /** Returns whether the function must stop. If so, its thread has been interrupted already. */
  public synchronized boolean isStopping() {
    if (!stopping && mustStop.getAsBoolean()) {
      stopping = true;
      thread.interrupt();
    }
    return stopping;
  }

  /** Like {@link #execute(Task)}, but the timer notices when the function must stop. */
  String execute(Task task, Workers workers) {
    Runnable tick = this::isStopping;
    workers.addTick(tick);
    try {
      return execute(task);
    } finally {
      workers.removeTick(tick);
    }
  }

  /** Returns "succeeded", "failed", or "interrupted" if the function was told to stop. */
  String execute(Task task) {
    String end = "succeeded";
    try {
      if (!isStopping()) {
        task.run(this);
      }
    } catch (Exception e) {
      end = "failed";
      boolean interrupted = e instanceof InterruptedException
          || (e instanceof QuorateException failure && failure.code() == Code.CANCELLED);
      if (!interrupted) {
        Workers.warn("the function for " + token.lock() + " failed", e);
      }
    } finally {
      synchronized (this) { // No interrupt may reach the thread after the function.
        end = stopping ? "interrupted" : end;
        stopping = true;
        Thread.interrupted();
      }
    }
    return end;
  }
}
