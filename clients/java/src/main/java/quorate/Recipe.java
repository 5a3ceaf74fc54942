package quorate;

import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;

/**
 * Work that continues in the background, through any failure of the cluster, until it or its client
 * is closed. Thread-safe.
 */
public abstract class Recipe implements AutoCloseable {
  /** A readiness probe should pass only in the state {@link #WORKING}. */
  public enum State {
    STARTING,
    /** This includes waiting for the leadership, or for the next period. */
    WORKING,
    RETRYING,
    ENDED
  }

  final Cluster cluster;
  final Limit lifetime;
  // A refusal ends the recipe, unless the recipe has completed this future.
  final CompletableFuture<Void> established = new CompletableFuture<>();
  private final CompletableFuture<Void> ended = new CompletableFuture<>();
  private volatile Thread thread;
  private volatile QuorateException failure;
  private volatile FencedLock held;

  Recipe(Cluster cluster) {
    this.cluster = cluster;
    lifetime = cluster.accepting.within(Limit.FOREVER);
  }

  public final State state() {
    if (ended.isDone()) {
      return State.ENDED;
    }
    if (!established.isDone()) {
      return State.STARTING;
    }
    return failure == null && isWorking() ? State.WORKING : State.RETRYING;
  }

  /** Returns the failure that the recipe is retrying, or that has ended it. */
  public final Optional<QuorateException> failure() {
    return Optional.ofNullable(failure);
  }

  /** Tells the recipe to stop, and returns at once. */
  public final void stop() {
    lifetime.cancel();
  }

  /** Waits until the recipe has ended. If a refusal has ended it, throws that exception. */
  public final void await() {
    await(Limit.FOREVER);
  }

  /** Like {@link #await()}, but returns false after the timeout. */
  public final boolean await(Duration timeout) {
    if (new Limit(timeout).timesOut(ended)) {
      return false;
    }
    cluster.await(ended, lifetime);
    return true;
  }

  /** Stops the recipe, and waits for its function and for the release of its lock or key. */
  @Override
  public final void close() {
    stop();
    Cluster.despiteInterrupt(() -> join(new Limit(Limit.FOREVER)));
  }

  /** Runs repeatedly on the recipe's thread, with a pause after each exception. */
  abstract void step();

  /** Runs after the last step. */
  void finish() {}

  boolean isWorking() {
    FencedLock lock = held;
    if (lock == null) {
      return true;
    }

    // A run may have released its lock since the first read.
    LockState state = lock.state();
    return state == LockState.HELD || state == LockState.RELEASED;
  }

  /** Returns whether a refusal ends the recipe after it has worked. */
  boolean endsOnRefusal() {
    return cluster.endsRecipesOnRefusal;
  }

  final void setWorking() {
    failure = null;
    established.complete(null);
  }

  /** Returns whether the recipe's end would have to wait for the calling thread. */
  boolean isCurrentThread() {
    return thread == Thread.currentThread();
  }

  final boolean join(Limit limit) {
    return !isCurrentThread() && limit.await(ended);
  }

  final Recipe start() {
    synchronized (cluster) { // Closing the client must not miss this recipe.
      if (lifetime.isCancelled()) {
        throw new QuorateException(Code.CANCELLED, "the client is closed");
      }
      cluster.recipes.add(this);
    }
    cluster.workers.execute(this::run);
    return this;
  }

  /** Starts a recipe, and waits until it is established. */
  static <T extends Recipe> T establish(T recipe, Duration timeout) {
    recipe.start();
    try {
      recipe.cluster.await(recipe.established, recipe.lifetime.within(timeout));
      return recipe;
    } catch (RuntimeException e) {
      recipe.stop();
      throw e;
    }
  }

  /** Waits for a lock, runs the action, and releases the lock. */
  final void withLock(String name, LockOptions options, Consumer<FencedLock> action) {
    // A waiter hears nothing, so an attempt without a wait first shows whether it is accepted.
    LockOptions waiting = options.withoutDeadlockDetection();
    FencedLock lock;
    try {
      lock = cluster.sessions.acquire(name, waiting.withWait(Duration.ZERO), lifetime);
    } catch (LockBusyException e) {
      setWorking();
      lock = cluster.sessions.acquire(name, waiting, lifetime);
    }

    held = lock;
    try {
      action.accept(lock);
    } finally {
      held = null;
      lock.release();
      if (lock.state() == LockState.RELEASED) {
        cluster.accepting.within(cluster.timeout).await(lock.ended); // A closing client waits itself.
      }
    }
  }

  /** Records a failure, and pauses before the retry. Throws a failure that ends the recipe. */
  final void pauseAfter(QuorateException e, int earlierFailures, Limit limit) {
    boolean isNew = failure == null || !failure.getMessage().equals(e.getMessage());
    failure = e;
    if (e.isRefusal() && (!established.isDone() || endsOnRefusal())) {
      throw e;
    }

    cluster.lastFailure = e.getMessage();
    if (isNew && !lifetime.isCancelled()) {
      Workers.warn("a recipe will try again: " + e.getMessage(), null);
    }
    limit.backOff(earlierFailures);
  }

  private void run() {
    thread = Thread.currentThread();
    try {
      repeatSteps();
    } catch (RuntimeException | Error e) {
      Workers.warn("a recipe has ended: " + e, e instanceof QuorateException ? null : e);
      established.completeExceptionally(e);
      ended.completeExceptionally(e);
    } finally {
      finish();
      thread = null;
      cluster.recipes.remove(this);
      ended.complete(null);
    }
  }

  private void repeatSteps() {
    int failures = 0;
    while (!lifetime.isCancelled()) {
      Thread.interrupted(); // An interrupt by the application would fail every further request.
      try {
        step();
        failures = 0;
      } catch (QuorateException e) {
        pauseAfter(e, failures, lifetime);
        failures++;
      }
    }
  }
}
