package quorate;

import com.google.gson.JsonObject;
import java.time.Instant;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/**
 * Runs a function at most once in each period, among all processes. The lock keeps runs from
 * overlapping. The key of the same name records the last claimed period and the claimant's token,
 * and a second key how that run has ended.
 */
final class PeriodicJob extends Recipe {
  private static final String LAST_RUN_SUFFIX = ".last-run";
  private static final long CLAIM_AHEAD_MILLIS_MAX = 60_000; // The members' clocks differ by less.
  private static final long CLOCK_POLL_MILLIS = 60_000; // A clock may be set during a wait.
  private static final long INTERRUPTION_POLL_MILLIS = 5_000;

  /** The fields are zero if no period was ever claimed. */
  private record Claim(long start, long token, long revision) {}

  private record Period(long start, long millisLeft, boolean isDue, Claim lastClaim) {}

  private final String name;
  private final Schedule schedule;
  private final LockOptions options;
  private final Run.Task task;

  PeriodicJob(Cluster cluster, String name, Schedule schedule, LockOptions options, Run.Task task) {
    super(cluster);
    this.name = Objects.requireNonNull(name);
    this.schedule = Objects.requireNonNull(schedule);
    this.options = options;
    this.task = task;
  }

  @Override
  void step() {
    Period period = readPeriod();
    if (period.isDue) {
      withLock(name, options, this::claimAndRun);
      return;
    }
    setWorking();
    long poll = schedule.repeatsInterrupted() ? INTERRUPTION_POLL_MILLIS : CLOCK_POLL_MILLIS;
    lifetime.sleep(TimeUnit.MILLISECONDS.toNanos(Math.min(period.millisLeft, poll)));
  }

  private void claimAndRun(FencedLock lock) {
    BooleanSupplier mustStop = () -> lifetime.isCancelled() || lock.state() == LockState.LOST;
    claim(lock.token(), mustStop).ifPresent(start -> {
      setWorking();
      Run run = new Run(lock.token(), Instant.ofEpochMilli(start), mustStop);
      recordEnd(lock, start + " " + lock.token().number(), run.execute(task, cluster.workers));
    });
  }

  /** Returns the start of the period that it has claimed, or nothing if no run is due. */
  private Optional<Long> claim(Token token, BooleanSupplier mustStop) {
    for (int failures = 0; !mustStop.getAsBoolean(); failures++) {
      try {
        Period period = readPeriod();
        if (period.lastClaim.token == token.number()) { // An earlier response was lost.
          return Optional.of(period.lastClaim.start);
        }
        if (!period.isDue) {
          break;
        }
        byte[] claim = Json.utf8(period.start + " " + token.number());
        JsonObject swap = Json.swap(name, period.lastClaim.revision, claim);
        Limit limit = cluster.limit(cluster.timeout);
        if (Json.flag(cluster.call("kv/txn", swap, Call.Kind.WRITE, limit, token), "succeeded")) {
          return Optional.of(period.start);
        }
      } catch (OutcomeUnknownException | UnavailableException e) {
        lifetime.backOff(failures);
      }
    }
    return Optional.empty();
  }

  private void recordEnd(FencedLock lock, String claim, String end) {
    // A run that has lost its lock has no valid token. The comparison keeps it from replacing a
    // later run's record.
    JsonObject body = Json.object(
        "compare", Json.array(Json.add(Json.key(name), "target", "VALUE", "value", Json.utf8(claim))),
        "success", Json.operations(Map.of(name + LAST_RUN_SUFFIX, Json.utf8(claim + " " + end))));
    Token[] fences = lock.state() == LockState.LOST ? new Token[0] : new Token[] {lock.token()};
    try {
      cluster.call("kv/txn", body, Call.Kind.DEDUPLICATED, cluster.limit(cluster.timeout), fences);
    } catch (QuorateException e) {
      // Without the option, a job needs permission only for its claim.
      if (e.code() != Code.PERMISSION_DENIED || schedule.repeatsInterrupted()) {
        Workers.warn("the end of the job " + name + " was not recorded: " + e.getMessage(), null);
      }
    }
  }

  private Period readPeriod() {
    Optional<KeyValue> item = read(name);
    long now = Json.number(ask("locks/check", Json.token(new Token(name, 1))), "now_ms");
    long length = schedule.period().toMillis();
    long elapsed = Math.floorMod(now - schedule.offset().toMillis(), length);
    long start = now - elapsed;
    if (item.isEmpty()) {
      return new Period(start, length - elapsed, true, new Claim(0, 0, 0));
    }

    String text = item.get().text();
    if (!text.matches("\\d{1,18} \\d{1,18}")) {
      throw new QuorateException(Code.INVALID_ARGUMENT, "the key '" + name + "' is not a job's");
    }
    String[] fields = text.split(" ");
    Claim claim =
        new Claim(Long.parseLong(fields[0]), Long.parseLong(fields[1]), item.get().modRevision());
    if (claim.start > now + CLAIM_AHEAD_MILLIS_MAX) {
      throw new QuorateException(Code.FAILED_PRECONDITION,
          "a process with a wrong clock has claimed a future period: delete the key '" + name + "'");
    }

    boolean isDue = claim.start < start;
    if (claim.start == start && schedule.repeatsInterrupted()) {
      isDue = read(name + LAST_RUN_SUFFIX).map(KeyValue::text).orElse("").equals(text + " interrupted");
    }
    return new Period(start, length - elapsed, isDue, claim);
  }

  private Optional<KeyValue> read(String key) {
    return Json.items(ask("kv/range", Json.key(key))).stream().findFirst();
  }

  private JsonObject ask(String path, JsonObject body) {
    return cluster.call(path, body, Call.Kind.REPEATABLE, lifetime.within(cluster.timeout));
  }
}
