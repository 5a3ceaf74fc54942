package quorate;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.Lock;

/**
 * A reusable lock that any number of threads may share. Each acquisition is a request of its own,
 * which is repeated if no member answers or its session is lost.
 */
public final class Mutex implements Lock {
  private final Cluster cluster;
  private final String name;
  private final LockOptions options;
  private final boolean reentrant;
  // A thread's grant appears once for each of its nested acquisitions.
  private final ThreadLocal<Deque<FencedLock>> holds = ThreadLocal.withInitial(ArrayDeque::new);

  Mutex(Cluster cluster, String name, LockOptions options, boolean reentrant) {
    this.cluster = cluster;
    this.name = name;
    this.options = options;
    this.reentrant = reentrant;
  }

  /** Waits for the lock. An interrupt only moves the thread to the end of the queue. */
  @Override
  public void lock() {
    acquireUninterruptibly(Limit.FOREVER);
  }

  @Override
  public void lockInterruptibly() throws InterruptedException {
    acquire(Limit.FOREVER);
  }

  @Override
  public boolean tryLock() {
    return acquireUninterruptibly(Duration.ZERO);
  }

  /** If no member answers, this returns false, and may take longer by the client's timeout. */
  @Override
  public boolean tryLock(long time, TimeUnit unit) throws InterruptedException {
    return acquire(Duration.ofNanos(unit.toNanos(time)));
  }

  /** Releases the lock. Throws {@link LockLostException} if it was lost before. */
  @Override
  public void unlock() {
    FencedLock grant = grant();
    holds.get().pop();
    if (holds.get().isEmpty()) {
      grant.close();
    }
  }

  /** Returns the calling thread's grant, which has the fencing token and the state. */
  public FencedLock grant() {
    if (holds.get().isEmpty()) {
      throw new IllegalMonitorStateException("this thread does not hold '" + name + "'");
    }
    return holds.get().peek();
  }

  @Override
  public Condition newCondition() {
    throw new UnsupportedOperationException("a distributed lock has no conditions");
  }

  private boolean acquireUninterruptibly(Duration wait) {
    while (true) {
      Optional<Boolean> granted = Cluster.despiteInterrupt(() -> {
        try {
          return Optional.of(acquire(wait));
        } catch (InterruptedException e) {
          Thread.currentThread().interrupt();
          return Optional.empty();
        }
      });
      if (granted.isPresent()) {
        return granted.get();
      }
    }
  }

  private boolean acquire(Duration wait) throws InterruptedException {
    Limit limit = cluster.accepting.within(wait);
    for (int failures = 0; !Thread.interrupted(); failures++) {
      if (failures > 0 && limit.remainingNanos() <= 0) {
        return false;
      }
      if (!holds.get().isEmpty()) {
        return reenter(wait);
      }
      try {
        LockOptions request = options.withWait(Duration.ofNanos(limit.remainingNanos()));
        holds.get().push(cluster.sessions.acquire(name, request, cluster.accepting));
        return true;
      } catch (QuorateException e) {
        boolean passing =
            !e.isRefusal() && e.code() != Code.CANCELLED && !(e instanceof DeadlockException);
        if (!passing && !Thread.currentThread().isInterrupted()) {
          throw e;
        }
        if (failures == 0 && passing && !(e instanceof LockBusyException)) {
          Workers.warn("the request for " + name + " failed: " + e.getMessage(), null);
        }
        limit.backOff(failures);
      }
    }
    throw new InterruptedException();
  }

  private boolean reenter(Duration wait) {
    if (reentrant) {
      grant().checkNotLost();
      holds.get().push(grant());
    } else if (wait.equals(Limit.FOREVER)) {
      throw new DeadlockException(Code.ABORTED, "this thread already holds '" + name + "'");
    }
    return reentrant;
  }
}
