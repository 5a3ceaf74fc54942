package quorate;

import com.google.gson.JsonArray;
import com.google.gson.JsonObject;
import java.time.Instant;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedDeque;

/**
 * Runs a function for each partition that the cluster assigns to this process. Thread-safe.
 *
 * <p>The process is a worker while it holds a ticket of a partitioned lock. One stream tells it
 * which partitions to start and to stop. The cluster moves a partition only after the worker has
 * released it, or the ticket has ended.
 */
public final class Share extends Recipe {
  /** The function of a partition. It has a thread, which is interrupted once if it must stop. */
  @FunctionalInterface
  public interface Task {
    void run(int partition, Run run) throws Exception;
  }

  private final String name;
  private final LockOptions options;
  private final Task task;
  private final Map<Integer, Thread> threads = new ConcurrentHashMap<>(); // By partition.
  private volatile Assignment current; // Null before the first ticket.

  Share(Cluster cluster, String name, LockOptions options, Task task) {
    super(cluster);
    this.name = Objects.requireNonNull(name);
    this.options = options;
    this.task = Objects.requireNonNull(task);
  }

  /** Returns the partitions that this process runs, in order. A stopping one still counts. */
  public List<Integer> partitions() {
    return threads.keySet().stream().sorted().toList();
  }

  @Override
  void step() {
    withLock(name, options, lock -> {
      current = new Assignment(lock);
      current.run();
      lock.checkNotLost();
    });
    lifetime.backOff(Integer.MAX_VALUE); // A worker whose session is unsteady must not spin.
  }

  @Override
  boolean isWorking() {
    Assignment assignment = current;
    return assignment != null && !assignment.mustStop() && !assignment.releaseFails;
  }

  @Override
  boolean isCurrentThread() {
    return super.isCurrentThread() || threads.containsValue(Thread.currentThread());
  }

  /** The partitions of one ticket. The recipe's thread follows the stream. */
  private final class Assignment {
    private final FencedLock lock;
    private final Limit limit = lifetime.within(Limit.FOREVER); // Cancelled when all must stop.
    private final Limit releases = cluster.limit(Limit.FOREVER); // Cancelled when all have stopped.
    private final Runnable tick = this::tick;
    // The partitions that the cluster has not asked for, in the order of their tokens.
    private final Deque<Partition> kept = new ConcurrentLinkedDeque<>();
    private final Set<CompletableFuture<Void>> unfinished = ConcurrentHashMap.newKeySet();
    private long highestToken;
    private int failures;
    private volatile boolean releaseFails;

    // The monitor guards these.
    private JsonArray unreleased = new JsonArray();
    private boolean isLeaving;
    private boolean releaseIsDue;
    private boolean releasing;

    Assignment(FencedLock lock) {
      this.lock = lock;
    }

    /** Returns once the ticket must be given up, and all functions have returned. */
    void run() {
      cluster.workers.addTick(tick);
      try {
        while (!mustStop()) {
          try {
            follow();
          } catch (QuorateException e) {
            if (e.code() == Code.NOT_FOUND) {
              lock.endedByCluster(e.getMessage());
            } else if (!mustStop()) {
              pauseAfter(e, failures, limit);
              failures++;
            }
          }
        }
      } finally {
        stopAll();
        leave();
        unfinished.forEach(CompletableFuture::join);
        releases.cancel();
      }
    }

    /** Reads the clock. Once the answer is true, it stays true, even if the doubt ends. */
    boolean mustStop() {
      if (lock.state() != LockState.HELD) {
        limit.cancel();
      }
      return limit.isCancelled();
    }

    private void tick() {
      if (mustStop()) {
        stopAll();
      }
    }

    private void stopAll() {
      cluster.workers.removeTick(tick);
      limit.cancel();
      kept.forEach(Partition::stop);
    }

    /** Applies the messages of one stream, and throws when the stream ends. */
    private void follow() {
      JsonObject request =
          Json.object("name", name, "ticket", lock.ticket, "after_token", highestToken);
      Call call = new Call(cluster, Call.Kind.LONG_POLL, limit);
      Exchange stream = call.retry(() -> open(call, request));
      failures = 0;
      setWorking();

      try (stream) {
        while (true) {
          apply(stream.receive(false));
        }
      } catch (QuorateException e) {
        // An expired login looks like a refusal. If it is one, the next stream reports it.
        throw e.isRefusal() ? new UnavailableException(Code.UNAVAILABLE, e.getMessage()) : e;
      }
    }

    /** Opens a stream, and applies its first message, which shows that the stream was accepted. */
    private Exchange open(Call call, JsonObject request) {
      Exchange stream = call.open("locks/follow-partitions", request);
      try {
        apply(stream.receive(false));
        return stream;
      } catch (RuntimeException e) {
        stream.close();
        throw e;
      }
    }

    private void apply(JsonObject changes) {
      long stopFrom = Json.number(changes, "stop_from");
      if (stopFrom == 0) {
        stopFrom = Long.MAX_VALUE;
      }

      while (!kept.isEmpty() && kept.getLast().token.number() >= stopFrom) {
        giveBack(kept.removeLast());
      }

      for (JsonObject granted : Json.objects(changes, "granted")) {
        highestToken = Json.number(granted, "token");
        if (highestToken >= stopFrom) {
          release(highestToken);
        } else {
          start(new Partition(this, (int) Json.number(granted, "number"), highestToken));
        }
      }
    }

    private void start(Partition partition) {
      kept.addLast(partition); // The timer must find it before its function can run.
      CompletableFuture<Void> finished = CompletableFuture.runAsync(partition::run, cluster.workers);
      partition.finished = finished;
      unfinished.add(finished);
      finished.thenRun(() -> unfinished.remove(finished));
    }

    private void giveBack(Partition partition) {
      partition.stop();
      partition.finished.thenRun(() -> release(partition.token.number()));
    }

    /** The server must learn of the leaving even if no function returns. */
    private void leave() {
      synchronized (this) {
        isLeaving = true;
        startRelease();
      }
      kept.forEach(this::giveBack);
    }

    /** Gives a partition back. One request is in flight, and the next has all that stop meanwhile. */
    private synchronized void release(long token) {
      unreleased.add(String.valueOf(token));
      startRelease();
    }

    private synchronized void startRelease() {
      releaseIsDue = true;
      if (!releasing) {
        cluster.workers.execute(this::confirmReleases);
        releasing = true;
      }
    }

    /** Returns null if no request is due. */
    private synchronized JsonObject takeRelease() {
      releasing = releaseIsDue;
      if (!releaseIsDue) {
        return null;
      }

      JsonObject request = Json.object(
          "name", name, "ticket", lock.ticket, "session", lock.lease(), "tokens", unreleased);
      unreleased = new JsonArray();
      releaseIsDue = false;
      return isLeaving ? Json.add(request, "leaving", true, "after_token", highestToken) : request;
    }

    private void confirmReleases() {
      for (JsonObject request = takeRelease(); request != null; request = takeRelease()) {
        confirmRelease(request);
      }
    }

    /** Once all functions have stopped, it gives up, because releasing the ticket covers the request. */
    private void confirmRelease(JsonObject request) {
      for (int attempt = 0; !releases.isCancelled(); attempt++) {
        try {
          cluster.call("locks/release-partitions", request, Call.Kind.DEDUPLICATED, releases);
          break;
        } catch (QuorateException e) {
          if (!releaseFails && !limit.isCancelled()) {
            Workers.warn("partitions of " + name + " are not released yet: " + e.getMessage(), null);
          }
          releaseFails = true;
          releases.backOff(attempt);
        }
      }
      releaseFails = false;
    }
  }

  /** One grant of a partition. It runs the function repeatedly, until it must stop. */
  private final class Partition {
    final Token token;
    CompletableFuture<Void> finished; // Only the recipe's thread uses it.
    private final Assignment assignment;
    private final int number;
    private final Limit limit; // Cancelled when the function must stop.
    private volatile Run lastRun;

    Partition(Assignment assignment, int number, long token) {
      this.assignment = assignment;
      this.number = number;
      this.token = new Token(name, token);
      limit = assignment.limit.within(Limit.FOREVER);
    }

    void stop() {
      limit.cancel();
      Run run = lastRun;
      if (run != null) {
        run.isStopping(); // This interrupts the function.
      }
    }

    void run() {
      threads.put(number, Thread.currentThread());
      while (!mustStop()) {
        try {
          lastRun = new Run(token, Instant.now(), this::mustStop);
          lastRun.execute(run -> task.run(number, run));
        } catch (Error e) { // The other partitions go on, so this one must not be left without a thread.
          Workers.warn("the function for " + name + " failed", e);
        }
        limit.backOff(Integer.MAX_VALUE); // A function that fails at once must not spin.
      }
      threads.remove(number);
    }

    private boolean mustStop() {
      return assignment.mustStop() || limit.isCancelled();
    }
  }
}
