package quorate;

import com.google.gson.JsonObject;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/**
 * Runs a function at most once in each period, among all processes. The lock keeps runs from
 * overlapping. The key of the same name records the last claimed period, and the claimant's token.
 */
final class PeriodicJob extends Recipe {
  private static final long CLOCK_POLL_MILLIS = 1000; // The wall clock may be set during a sleep.

  private record Claim(long start, long token, long revision) {}

  private final String name;
  private final long period;
  private final LockOptions options;
  private final Run.Task task;

  PeriodicJob(Cluster cluster, String name, Duration period, LockOptions options, Run.Task task) {
    super(cluster);
    if (period.toSeconds() < 1) {
      throw new IllegalArgumentException("the period is at least one second");
    }
    this.name = Objects.requireNonNull(name);
    this.period = period.toMillis();
    this.options = options;
    this.task = task;
  }

  @Override
  void step() {
    long start = currentStart();
    if (read().start < start) {
      withLock(name, options, this::claimAndRun);
      return;
    }
    while (currentStart() == start && !lifetime.hasEnded()) {
      long left = start + period - System.currentTimeMillis();
      lifetime.sleep(TimeUnit.MILLISECONDS.toNanos(Math.min(left, CLOCK_POLL_MILLIS)));
    }
  }

  private void claimAndRun(FencedLock lock) {
    Token token = lock.token();
    long start = currentStart();
    BooleanSupplier mustStop = () -> lifetime.isCancelled() || lock.state() == LockState.LOST;
    Claim claim = read();
    for (int failures = 0; claim.start < start && !mustStop.getAsBoolean(); failures++) {
      JsonObject swap = Json.swap(name, claim.revision, Json.utf8(start + " " + token.number()));
      try {
        cluster.call("kv/txn", swap, Call.Kind.DEDUPLICATED, lifetime, token);
      } catch (OutcomeUnknownException | FencedException e) {
        lifetime.backOff(failures); // The key shows whether the claim was made.
      }
      claim = read();
    }
    if (claim.start == start && claim.token == token.number()) {
      new Run(token, Instant.ofEpochMilli(start), mustStop).execute(task, cluster.workers);
    }
  }

  private long currentStart() {
    return System.currentTimeMillis() / period * period;
  }

  private Claim read() {
    List<KeyValue> items =
        Json.items(cluster.call("kv/range", Json.key(name), Call.Kind.REPEATABLE, lifetime));
    if (items.isEmpty()) {
      return new Claim(-1, 0, 0);
    }
    KeyValue item = items.get(0);
    if (!item.text().matches("\\d{1,18} \\d{1,18}")) {
      throw new QuorateException(Code.INVALID_ARGUMENT, "the key '" + name + "' is not a job's");
    }
    String[] fields = item.text().split(" ");
    return new Claim(Long.parseLong(fields[0]), Long.parseLong(fields[1]), item.modRevision());
  }
}
