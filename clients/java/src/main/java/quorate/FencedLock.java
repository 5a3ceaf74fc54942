package quorate;

import com.google.gson.JsonObject;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/**
 * A granted lock, which is renewed until it is closed or lost. Thread-safe.
 *
 * <p>Each request for a lock has a session and a call number, so it can be repeated on any member and
 * keeps its place in the queue. The TTL is counted from when the last successful renewal was sent,
 * so the holder learns of a loss before the cluster can grant the lock to another client.
 */
public final class FencedLock implements AutoCloseable {
  private static final int RENEWALS_PER_TTL = 10; // How often an unanswered renewal is repeated.
  // A lock that is released within this time needs no background thread.
  private static final long KEEP_ALIVE_DELAY_NANOS = TimeUnit.MILLISECONDS.toNanos(10);
  // Timers stop while the machine is suspended, so the clock is polled.
  private static final long CLOCK_POLL_NANOS = TimeUnit.MILLISECONDS.toNanos(100);
  private static final System.Logger LOGGER = System.getLogger("quorate");
  private static final ThreadFactory DAEMONS = task -> {
    Thread thread = new Thread(task, "quorate-lock");
    thread.setDaemon(true);
    return thread;
  };
  private static final Executor WORKERS = Executors.newCachedThreadPool(DAEMONS);
  private static final ScheduledThreadPoolExecutor TIMER =
      new ScheduledThreadPoolExecutor(1, DAEMONS);

  private final Cluster cluster;
  private final Sessions sessions;
  private final String name;
  private final Consumer<LockState> listener;
  private final Limit lifetime = new Limit(Limit.FOREVER); // Cancelled when the request ends.

  private final Object mutex = new Object(); // Guards the following fields.
  private Sessions.Session session;
  private String ticket; // Null until the lock is handed to the caller.
  private long token;
  private long renewAt;
  private Cluster.Member renewing; // The member that has not answered the last renewal, if any.
  private QuorateException loss;
  private boolean closed;
  private boolean released;
  private boolean releaseConfirmed;

  private FencedLock(Cluster cluster, Sessions sessions, String name, LockOptions options) {
    this.cluster = cluster;
    this.sessions = sessions;
    this.name = Objects.requireNonNull(name);
    listener = options.listener;
    session = sessions.take(options.ttl);
    renewAt = session.renewAt();
  }

  static FencedLock acquire(Cluster cluster, Sessions sessions, String name, LockOptions options) {
    FencedLock lock = new FencedLock(cluster, sessions, name, options);
    JsonObject request = Json.add(options.request(),
        "name", name, "session", lock.session.lease(), "call", lock.session.call());
    TIMER.schedule(lock::startKeepAlive, KEEP_ALIVE_DELAY_NANOS, TimeUnit.NANOSECONDS);
    try {
      // The server enforces the wait, but only while it has a majority.
      Limit limit = lock.lifetime.within(options.maxWait().plus(cluster.timeout));
      JsonObject granted = cluster.await("locks/acquire", request, limit);
      while (!lock.handOut(granted.getAsJsonObject("ticket"))) {
        cluster.check(lock.lifetime, "");
        lock.lifetime.sleep(KEEP_ALIVE_DELAY_NANOS);
      }
      return lock;
    } catch (QuorateException e) {
      throw lock.withdraw(e);
    } catch (RuntimeException | Error e) {
      lock.lose(Code.INTERNAL, e.toString()); // Stops the renewals, so that the request expires.
      throw e;
    }
  }

  /** Returns the fencing token. Pass it to every write that the lock protects. */
  public Token token() {
    synchronized (mutex) {
      return new Token(name, token);
    }
  }

  /** Returns the state by the clock, which is correct even directly after a pause of the JVM. */
  public LockState state() {
    synchronized (mutex) {
      long now = BootClock.nanos();
      if (cluster.isClosed()) {
        lose(Code.CANCELLED, "the client is closed");
      } else if (now >= session.lostAt()) {
        lose(Code.UNAVAILABLE, "the request for the lock could not be renewed within its TTL");
      }
      if (loss != null) {
        return LockState.LOST;
      }
      if (released) {
        return LockState.RELEASED;
      }
      return now >= session.doubtAt() ? LockState.IN_DOUBT : LockState.HELD;
    }
  }

  /** Returns the time until the lock is lost, unless a renewal succeeds. */
  public Duration remaining() {
    synchronized (mutex) {
      return Duration.ofNanos(isActive() ? Math.max(session.lostAt() - BootClock.nanos(), 0) : 0);
    }
  }

  /**
   * Stops the renewals and releases the lock. If no member answers, that is logged, and the lock
   * ends with its TTL. No listener is called after this has returned, unless it was already running.
   *
   * @throws LockLostException if the lock was lost before
   */
  @Override
  public void close() {
    synchronized (mutex) {
      closed = true;
      if (state() == LockState.LOST) {
        throw new LockLostException(
            loss.code(), "the lock '" + name + "' was lost: " + loss.getMessage());
      }
      if (releaseConfirmed) {
        return;
      }
      released = true;
    }
    try {
      sendRelease();
    } catch (QuorateException e) { // Throwing would suggest that the holder's writes have failed.
      LOGGER.log(System.Logger.Level.WARNING, "the release of " + name + " is unconfirmed", e);
      return;
    }
    synchronized (mutex) {
      if (!releaseConfirmed) {
        releaseConfirmed = true;
        sessions.putBack(session);
      }
    }
  }

  private void sendRelease() {
    lifetime.cancel();
    JsonObject body = Json.object("name", name, "session", session.lease());
    Json.add(body, ticket == null ? "call" : "ticket", ticket == null ? session.call() : ticket);
    cluster.cleanUp("locks/release", body);
  }

  private JsonObject call(String path, JsonObject body, Limit limit) {
    return cluster.call(path, body, Cluster.Effect.REPEATABLE, limit);
  }

  /** Records the grant, unless the lock is in doubt or lost. */
  private boolean handOut(JsonObject granted) {
    synchronized (mutex) {
      if (state() != LockState.HELD) {
        return false;
      }
      ticket = Json.text(granted, "ticket");
      token = Json.number(granted, "token");
      return true;
    }
  }

  /** Takes a failed request out of the queue, and returns the exception to throw. */
  private QuorateException withdraw(QuorateException failure) {
    QuorateException reason;
    synchronized (mutex) {
      reason = loss == null ? failure : loss;
      released = true;
    }
    if (reason.code() == Code.ALREADY_EXISTS) {
      lifetime.cancel();
      sessions.putBack(session);
      return new LockBusyException(reason.code(), reason.getMessage());
    }
    try {
      sendRelease();
    } catch (QuorateException e) {
      reason.addSuppressed(e); // The request leaves the queue when its TTL expires.
    }
    boolean deadlock = reason.code() == Code.ABORTED;
    return deadlock ? new DeadlockException(reason.code(), reason.getMessage()) : reason;
  }

  private boolean isActive() {
    LockState state = state();
    return state == LockState.HELD || state == LockState.IN_DOUBT;
  }

  /** A lost lock is not released, because its holder may still be stopping. */
  private void lose(Code code, String reason) {
    synchronized (mutex) {
      if (loss == null && !released) {
        loss = QuorateException.of(code, reason, false);
        lifetime.cancel();
      }
    }
  }

  // The remaining methods run on background threads.

  private void startKeepAlive() {
    if (state() != LockState.RELEASED) {
      WORKERS.execute(this::keepAlive);
    }
  }

  /** Starts the renewals when they are due, and reports changes of the state. */
  private void keepAlive() {
    LockState reported = LockState.HELD;
    boolean awaitingEnd = false;
    while (true) {
      LockState state;
      String granted;
      long pause;
      synchronized (mutex) {
        state = closed ? LockState.RELEASED : state();
        granted = ticket;
        pause = renewIfDue();
      }
      if (granted != null && state != reported && state != LockState.RELEASED) {
        reported = state;
        try {
          listener.accept(state);
        } catch (RuntimeException e) {
          LOGGER.log(System.Logger.Level.WARNING, "the listener of lock " + name + " failed", e);
        }
      }
      if (state == LockState.LOST || state == LockState.RELEASED) {
        return;
      }
      if (granted != null && !awaitingEnd) {
        awaitingEnd = true;
        WORKERS.execute(() -> awaitEnd(granted));
      }
      lifetime.sleep(pause);
    }
  }

  /** Returns the time until it should be called again. Requires the mutex. */
  private long renewIfDue() {
    long now = BootClock.nanos();
    if (isActive() && now >= renewAt) {
      if (renewing != null) { // The old renewal stays open, because its member may only be slow.
        cluster.failOver(renewing);
      }
      renewing = cluster.current();
      renewAt = now + session.ttl() / RENEWALS_PER_TTL;
      Sessions.Session renewed =
          new Sessions.Session(session.lease(), session.ttl(), now, session.call());
      String granted = ticket;
      WORKERS.execute(() -> renew(renewed, granted));
    }
    return Math.min(CLOCK_POLL_NANOS, Math.min(renewAt, session.lostAt()) - now);
  }

  private void renew(Sessions.Session renewed, String granted) {
    Limit limit = lifetime.within(Duration.ofNanos(renewed.ttl()));
    try {
      if (granted != null) {
        JsonObject body = Json.object("name", name, "ticket", granted, "session", renewed.lease());
        call("locks/renew", body, limit);
      } else { // The acquire may not have arrived yet, so a waiter renews its lease instead.
        JsonObject lease = call("lease/keepalive", Json.object("ID", renewed.lease()), limit);
        if (Json.number(lease, "TTL") <= 0) {
          lose(Code.NOT_FOUND, "the session of the lock has ended");
        }
      }
    } catch (QuorateException e) {
      if (e.code() == Code.NOT_FOUND) {
        lose(e.code(), e.getMessage());
      }
      return;
    }
    synchronized (mutex) {
      if (isActive() && renewed.renewedAt() > session.renewedAt()) {
        session = renewed;
        renewing = null;
        renewAt = session.renewAt();
      }
    }
  }

  /** Learns at once if an operator breaks the lock. */
  private void awaitEnd(String granted) {
    JsonObject body = Json.object("name", name, "ticket", granted);
    while (!lifetime.isCancelled()) {
      try {
        lose(Code.NOT_FOUND, Json.text(cluster.await("locks/await-end", body, lifetime), "why"));
        return;
      } catch (QuorateException e) {
        lifetime.sleep(TimeUnit.SECONDS.toNanos(1));
      }
    }
  }
}
