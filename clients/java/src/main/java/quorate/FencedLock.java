package quorate;

import com.google.gson.JsonObject;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;

/**
 * A granted lock, which is renewed until it is closed or lost. Thread-safe.
 *
 * <p>Each request for a lock has a session and a call number, so it can be repeated on any member and
 * keeps its place in the queue. Other locks keep the session alive, so a release is repeated until
 * it is confirmed or the session is lost.
 */
public final class FencedLock implements AutoCloseable {
  private static final long DOUBT_POLL_NANOS = TimeUnit.MILLISECONDS.toNanos(10);

  final String name;
  final CompletableFuture<Void> ended = new CompletableFuture<>(); // The release needs no retry.
  private final CompletableFuture<LockState> finalState = new CompletableFuture<>();
  private final Cluster cluster;
  private final LockOptions options;
  private final AtomicLong thread;
  private final Limit waitLimit;
  private volatile boolean closed;
  private volatile boolean released;

  private final Session session; // Guards the following fields.
  long call;
  String ticket; // Null until the lock is handed to the caller.
  long grantedAt;
  private long token;
  private long holdUntil = Long.MAX_VALUE;
  private long lostAt;
  private QuorateException loss;
  private LockState reported = LockState.HELD;
  private CompletableFuture<Void> listenerCalls = CompletableFuture.completedFuture(null);

  FencedLock(Cluster cluster, Session session, String name, LockOptions options, AtomicLong thread,
      Limit waitLimit) {
    this.cluster = cluster;
    this.session = session;
    this.name = name;
    this.options = options;
    this.thread = thread;
    this.waitLimit = waitLimit;
  }

  /** Returns the fencing token. Pass it to every write that the lock protects. */
  public Token token() {
    synchronized (session) {
      return new Token(name, token);
    }
  }

  /** Returns the state by the clock, which is correct even directly after a pause of the JVM. */
  public LockState state() {
    synchronized (session) {
      LockState state = session.state();
      if (state == LockState.LOST) {
        lose(session.loss.code(), session.loss.getMessage());
      } else if (BootClock.nanos() >= holdUntil) {
        lose(Code.DEADLINE_EXCEEDED, "the longest hold has passed");
      }
      return finalState.getNow(state);
    }
  }

  /** Returns the time until the lock is lost, unless a renewal succeeds. */
  public Duration remaining() {
    synchronized (session) {
      long left = Math.min(session.lostAt(), holdUntil) - BootClock.nanos();
      return Duration.ofNanos(state() == LockState.LOST || released ? 0 : Math.max(left, 0));
    }
  }

  /** Waits until the lock is lost or released, and returns whether it is lost. */
  public boolean awaitLoss(Duration timeout) {
    return !new Limit(timeout).timesOut(finalState) && state() == LockState.LOST;
  }

  /**
   * Releases the lock. If no member answers in time, that is logged, and the release continues in
   * the background. No listener is called after this has returned, unless it was already running.
   *
   * @throws LockLostException if the lock was lost before
   */
  @Override
  public void close() {
    closed = true;
    release();
    checkNotLost();
    if (!Cluster.despiteInterrupt(() -> cluster.limit(cluster.timeout).await(ended))) {
      // Throwing would suggest that the holder's writes have failed.
      Workers.warn("the release of " + name + " is unconfirmed", null);
    }
  }

  long lease() {
    return session.lease;
  }

  void checkNotLost() {
    if (state() == LockState.LOST) {
      throw new LockLostException(
          loss.code(), "the lock '" + name + "' was lost: " + loss.getMessage());
    }
  }

  /** Returns whether a new request could mistake this ending ticket for a holder or a deadlock. */
  boolean obstructs(String otherName, AtomicLong otherThread) {
    return released && (name.equals(otherName) || thread == otherThread);
  }

  void acquire() {
    cluster.sessions.unsettled.add(this);
    try {
      JsonObject request = Json.add(options.request(),
          "name", name, "session", session.lease, "call", call, "thread", thread);
      JsonObject granted = cluster.call("locks/acquire", request, Call.Kind.LONG_POLL, waitLimit);
      while (!handOut(granted.getAsJsonObject("ticket"))) {
        waitLimit.sleep(DOUBT_POLL_NANOS);
      }
    } catch (QuorateException e) {
      throw withdraw(e);
    } catch (RuntimeException | Error e) {
      release();
      throw e;
    }
  }

  /** Starts the release or withdrawal in the background, once. */
  void release() {
    synchronized (session) {
      state(); // This records a loss that the timer has not seen yet.
      finalState.complete(LockState.RELEASED);
      released = true;
      if (!session.locks.remove(this)) {
        return;
      }
      cluster.sessions.unsettled.add(this);
    }
    cluster.workers.execute(this::confirmRelease);
  }

  void endedByCluster(String reason) {
    synchronized (session) {
      if (!released) {
        session.retired = true; // The cause may be a revoked lease.
        lose(Code.NOT_FOUND, reason);
        report();
        session.locks.remove(this);
      }
    }
  }

  /** Runs on the timer, with the session's monitor. */
  void tick(long now) {
    report();
    // After the longest hold, the holder gets as much time to stop as after any other loss.
    if (loss != null && now - lostAt >= session.ttl / 10) {
      release();
    }
  }

  private void report() {
    LockState state = state();
    if (ticket != null && state != reported && options.listener != null) {
      reported = state;
      listenerCalls = cluster.workers.after(listenerCalls, () -> {
        if (!closed) {
          options.listener.accept(state);
        }
      });
    }
  }

  /** Records the grant, unless the session is in doubt. */
  private boolean handOut(JsonObject granted) {
    synchronized (session) {
      if (waitLimit.hasEnded()) {
        throw waitLimit.failure("the grant came too late");
      }
      if (state() != LockState.HELD) {
        return false;
      }
      ticket = Json.text(granted, "ticket");
      token = Json.number(granted, "token");
      grantedAt = BootClock.nanos();
      holdUntil = grantedAt + Limit.nanos(options.maxHold);
      cluster.sessions.unsettled.remove(this);
      return true;
    }
  }

  /** Takes a failed request out of the queue, and returns the exception to throw. */
  private QuorateException withdraw(QuorateException failure) {
    synchronized (session) {
      if (failure.code() == Code.ALREADY_EXISTS) {
        session.locks.remove(this);
        cluster.sessions.unsettled.remove(this);
        return new LockBusyException(failure.code(), failure.getMessage());
      }
      if (failure.code() == Code.NOT_FOUND) {
        session.retired = true; // The cause may be a revoked lease.
      }
      release();
      if (failure.code() == Code.ABORTED) {
        return new DeadlockException(failure.code(), failure.getMessage());
      }
      return loss == null ? failure : loss;
    }
  }

  private void confirmRelease() {
    JsonObject body = Json.object("name", name, "session", session.lease, "call", call);
    for (int failures = 0; ; failures++) {
      try {
        cluster.call("locks/release", body, Call.Kind.DEDUPLICATED, session.lifetime);
        break;
      } catch (QuorateException e) {
        if (e.isRefusal() || session.lifetime.isCancelled()) {
          session.retired = true;
          disown();
          break;
        }
        session.lifetime.backOff(failures);
      }
    }
    cluster.sessions.unsettled.remove(this);
    ended.complete(null);
  }

  private void lose(Code code, String reason) {
    if (!finalState.isDone()) {
      loss = QuorateException.of(code, reason, false);
      lostAt = BootClock.nanos();
      if (session.loss != null) {
        disown();
      }
      finalState.complete(LockState.LOST);
      waitLimit.cancel();
    }
  }

  /** Renumbers the thread, so that waiting for its own expiring ticket is not a deadlock. */
  private void disown() {
    thread.incrementAndGet();
  }
}
