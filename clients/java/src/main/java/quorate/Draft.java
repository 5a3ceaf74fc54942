package quorate;

import com.google.gson.JsonArray;
import com.google.gson.JsonObject;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/**
 * One attempt of {@link QuorateClient#transact}. Reads go to the cluster and see the draft's own
 * writes, which are buffered. Not thread-safe.
 *
 * <p>Each read carries the condition that everything read earlier is unchanged. All reads are
 * therefore valid at the time of the last one, and a draft without writes needs no commit.
 */
public final class Draft {
  // The first pause after a conflict, in multiples of an attempt's duration.
  private static final int FIRST_PAUSE_FACTOR = 16;
  private static final long MAX_PAUSE_NANOS = TimeUnit.SECONDS.toNanos(1);

  private static final class Space {
    final Map<String, Long> keysRead = new HashMap<>(); // The mod revision of each key.
    final Map<String, Long> prefixesRead = new HashMap<>(); // The space's revision at each read.
    final Map<String, byte[]> writes = new LinkedHashMap<>(); // A null value deletes its key.
    final List<Token> fences = new ArrayList<>();
    String id = "0"; // Detects that the name was given to another space.

    JsonObject conditions(String name) {
      JsonArray compares = new JsonArray();
      keysRead.forEach((key, revision) -> compares.add(Json.hasRevision(key, revision)));
      JsonArray ranges = new JsonArray();
      prefixesRead.forEach((key, since) -> ranges.add(Json.add(Json.prefix(key), "since", since)));
      return Json.object("space", name, "space_id", id, "compare", compares, "unchanged", ranges);
    }
  }

  private final Cluster cluster;
  private final Limit limit;
  private final Map<String, Space> spaces = new LinkedHashMap<>();
  private QuorateException failure; // Prevents the commit, even if the function has caught it.

  private Draft(Cluster cluster, Limit limit) {
    this.cluster = cluster;
    this.limit = limit;
  }

  static <T> T transact(Cluster cluster, Limit limit, Function<Draft, T> function) {
    for (long pause = 0; ; ) {
      long start = System.nanoTime();
      Draft draft = new Draft(cluster, limit);
      try {
        T result = function.apply(draft);
        draft.commit();
        return result;
      } catch (RuntimeException e) {
        // An attempt's duration estimates how long a competing transaction takes.
        long elapsed = System.nanoTime() - start;
        long remaining = limit.remainingNanos();
        if (!(draft.failure instanceof TransactionAbortedException) || remaining < 2 * elapsed) {
          throw e;
        }
        pause = Math.max(FIRST_PAUSE_FACTOR * elapsed, Math.min(4 * pause, MAX_PAUSE_NANOS));
        pause = Math.min(pause, remaining / 4);
        limit.sleep(ThreadLocalRandom.current().nextLong(pause + 1));
      }
    }
  }

  /** Returns a key's value, if the key exists. */
  public Optional<byte[]> get(String space, String key) {
    Space draft = space(space);
    if (draft.writes.containsKey(key)) {
      return Optional.ofNullable(draft.writes.get(key)).map(byte[]::clone);
    }
    Optional<KeyValue> item = read(space, Json.key(key)).items().stream().findFirst();
    draft.keysRead.put(key, item.map(KeyValue::modRevision).orElse(0L));
    return item.map(KeyValue::value);
  }

  /** Returns a key's value as UTF-8 text, if the key exists. */
  public Optional<String> getText(String space, String key) {
    return get(space, key).map(value -> new String(value, StandardCharsets.UTF_8));
  }

  /** Returns the keys with a prefix, and their values. */
  public SortedMap<String, byte[]> getPrefix(String space, String prefix) {
    Listing listing = read(space, Json.prefix(prefix));
    space(space).prefixesRead.put(prefix, listing.revision());
    SortedMap<String, byte[]> values = new TreeMap<>();
    listing.items().forEach(item -> values.put(item.key(), item.value()));
    space(space).writes.forEach((key, value) -> {
      if (value == null) {
        values.remove(key);
      } else if (key.startsWith(prefix)) {
        values.put(key, value.clone());
      }
    });
    return values;
  }

  public void put(String space, String key, byte[] value) {
    space(space).writes.put(key, value.clone());
  }

  public void put(String space, String key, String value) {
    put(space, key, Json.utf8(value));
  }

  public void delete(String space, String key) {
    space(space).writes.put(key, null);
  }

  /**
   * Makes the commit fail with {@link FencedException} unless the token still holds its lock in the
   * space. A draft without writes does not check the token.
   */
  public void fence(String space, Token token) {
    space(space).fences.add(token);
  }

  private Space space(String name) {
    return spaces.computeIfAbsent(name, absent -> new Space());
  }

  private Listing read(String space, JsonObject keys) {
    JsonArray range = Json.array(Json.object("request_range", keys));
    JsonArray parts = Json.array(Json.add(space(space).conditions(space), "success", range));
    spaces.forEach((name, draft) -> {
      if (!name.equals(space) && draft.keysRead.size() + draft.prefixesRead.size() > 0) {
        parts.add(draft.conditions(name));
      }
    });
    JsonObject part = Json.objects(run(Call.Kind.REPEATABLE, "", parts), "parts").get(0);
    if (Json.flag(part, "responses_lost")) {
      failure = new QuorateException(Code.RESOURCE_EXHAUSTED, "that is too much to read at once");
      throw failure;
    }
    if (part.has("space_id")) {
      space(space).id = Json.text(part, "space_id");
    }
    JsonObject found = Json.objects(part, "responses").get(0).getAsJsonObject("response_range");
    return new Listing(Json.items(found), Json.number(part, "revision"));
  }

  private void commit() {
    if (failure != null) {
      throw failure;
    }
    if (spaces.values().stream().anyMatch(draft -> !draft.writes.isEmpty())) {
      JsonArray parts = new JsonArray();
      spaces.forEach((name, draft) -> parts.add(Json.add(draft.conditions(name),
          "fence", Json.fences(draft.fences), "success", Json.operations(draft.writes))));
      run(Call.Kind.DEDUPLICATED, Json.newTransactionId(), parts);
    }
  }

  private JsonObject run(Call.Kind kind, String id, JsonArray parts) {
    if (failure != null) {
      throw failure;
    }
    JsonObject body = Json.object("id", id, "parts", parts);
    try {
      Call call = new Call(cluster, kind, limit);
      JsonObject response = call.retry(() -> {
        for (JsonObject part : Json.objects(body, "parts")) {
          Json.add(part, "token", call.token(Json.text(part, "space")));
        }
        return call.open("dtx/run", body).receive(true);
      });
      if (!Json.flag(response, "succeeded")) {
        throw new TransactionAbortedException(
            Code.ABORTED, "other clients changed the keys that the transaction read");
      }
      return response;
    } catch (QuorateException e) {
      failure = e;
      throw e;
    }
  }
}
