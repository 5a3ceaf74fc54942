package quorate;

import com.google.gson.JsonObject;
import java.time.Instant;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Predicate;

/** Reads, observes and contests the lock whose holder is a leader. */
record Election(Cluster cluster, String name) {
  // The server reports the end of a grant but not the next grant, so a vacant election is polled.
  private static final long VACANCY_POLL_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

  Election {
    if (name.isEmpty()) {
      throw new IllegalArgumentException("an election needs a name");
    }
  }

  /** Waits until the leader, or the vacancy, meets the condition. */
  Optional<Leader> await(Predicate<Optional<Leader>> condition, Limit limit) {
    while (true) {
      JsonObject response = cluster.call("locks/list", Json.object("name", name, "tickets", 1),
          Call.Kind.REPEATABLE, limit.within(cluster.timeout));
      Optional<JsonObject> holder = Json.objects(response, "locks").stream()
          .flatMap(lock -> Json.objects(lock, "holders").stream()).findFirst();
      Optional<Leader> leader = holder.map(ticket ->
          new Leader(Json.text(ticket, "owner"), new Token(name, Json.number(ticket, "token"))));
      if (condition.test(leader)) {
        return leader;
      }
      if (holder.isEmpty()) {
        limit.sleep(VACANCY_POLL_NANOS);
        if (limit.hasEnded()) {
          throw limit.failure("nobody leads " + name);
        }
      } else {
        JsonObject body = Json.object("name", name, "ticket", holder.get().get("ticket"));
        cluster.call("locks/await-end", body, Call.Kind.LONG_POLL, limit);
      }
    }
  }

  Recipe observer(Consumer<Optional<Leader>> listener) {
    return new Recipe(cluster) {
      private Optional<Leader> reported; // Null before the first report.

      @Override
      void step() {
        reported = Election.this.await(leader -> {
          setWorking();
          return !leader.equals(reported);
        }, lifetime);
        try {
          listener.accept(reported);
        } catch (RuntimeException e) {
          Workers.warn("the observer of " + name + " failed", e);
        }
      }
    };
  }

  Recipe candidate(LockOptions options, Run.Task task) {
    return new Recipe(cluster) {
      @Override
      void step() {
        withLock(name, options, lock -> {
          BooleanSupplier mustStop = () -> lifetime.isCancelled() || lock.state() != LockState.HELD;
          setWorking();
          new Run(lock.token(), Instant.now(), mustStop).execute(task, cluster.workers);
          lock.checkNotLost();
        });
        lifetime.backOff(Integer.MAX_VALUE); // A function that fails at once must not spin.
      }
    };
  }
}
