package quorate;

import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.util.Objects;
import java.util.function.Supplier;

/**
 * One attempt of a {@link Call} on one connection, and the messages of its response. One thread may
 * receive at a time. The timer closes the connection if it is silent, or if the call's limit ends.
 *
 * <p>A failure is an {@link OutcomeUnknownException} if the member may have executed the request.
 */
final class Exchange implements AutoCloseable {
  private static final long MISSED_HEARTBEAT_MILLIS = 1_500;
  private static final long WRITE_SILENCE_MILLIS = 8_000;
  private static final int MAX_DOUBLINGS = 3;

  private final Cluster cluster;
  private final Call call;
  private final HttpConnection connection;
  private final BufferedReader lines;
  private final Runnable tick = this::supervise;
  private volatile boolean waiting = true; // A stream that nobody reads does not count as silent.
  private boolean ended;

  /** Sends the request. */
  Exchange(Cluster cluster, Call call, HttpConnection connection, String method, String target,
      String body) {
    this.cluster = cluster;
    this.call = call;
    this.connection = connection;
    lines = new BufferedReader(new InputStreamReader(connection, StandardCharsets.UTF_8));
    connection.silentMillis.set(0);
    cluster.workers.addTick(tick);
    try {
      connection.send(method, target, call.headers, body);
    } catch (IOException | GeneralSecurityException | RuntimeException e) {
      throw broken(e);
    }
  }

  /** Returns the next message. After the last one, the connection returns to the pool. */
  JsonObject receive(boolean isLast) {
    String line;
    waiting = true;
    try {
      do {
        line = lines.readLine();
      } while ("".equals(line)); // Empty lines are heartbeats.
      if (isLast) {
        lines.skip(Long.MAX_VALUE);
      }
    } catch (IOException | RuntimeException e) {
      throw broken(e);
    }
    String message = Objects.toString(line, "without a message");
    return conclude(() -> decode(message), isLast);
  }

  /** Returns the answer of a Consul port, or null if that port has refused a probe. */
  ConsulApi.Answer receiveFromConsul() {
    byte[] body;
    try {
      body = connection.readAllBytes();
    } catch (IOException | RuntimeException e) {
      throw broken(e);
    }
    return conclude(() -> decodeFromConsul(body), true);
  }

  /** Classifies the connection's current response by its status alone. */
  static QuorateException httpError(HttpConnection connection, String body) {
    int status = connection.status;
    // These statuses refuse a request's target or size. A proxy may send others after forwarding the request.
    boolean refused = switch (status) {
      case 404, 405, 413, 414, 421, 431 -> true;
      default -> false;
    };
    QuorateException failure =
        QuorateException.of(status / 100 == 4 ? Code.INVALID_ARGUMENT : Code.UNAVAILABLE,
            String.format("%s: HTTP %d %.200s", connection.endpoint, status, body), !refused);
    failure.fromProxy = !refused;
    return failure;
  }

  /** Decodes a message, and tells the pool what the message says about the connection. */
  private <T> T conclude(Supplier<T> decoder, boolean isLast) {
    waiting = false;
    try {
      return decoder.get();
    } catch (QuorateException e) {
      if (e.code() == Code.UNAVAILABLE || call.kind == Call.Kind.PROBE) {
        cluster.pool.reportFailure(connection);
      }
      throw e;
    } finally {
      if (isLast && end()) {
        cluster.pool.putBack(connection);
      }
    }
  }

  /** Leaves a member that can no longer serve the stream. */
  void fail() {
    cluster.pool.reportFailure(connection);
  }

  @Override
  public void close() {
    if (end()) {
      connection.close();
    }
  }

  /** Returns true only once, so that the timer never closes a connection that is in use again. */
  private synchronized boolean end() {
    cluster.workers.removeTick(tick);
    boolean first = !ended;
    ended = true;
    return first;
  }

  /** Counts silence in ticks, so that a pause of this JVM is not blamed on the member. */
  private synchronized void supervise() {
    long silence = waiting && !ended ? connection.silentMillis.addAndGet(Workers.TICK_MILLIS) : 0;
    long allowed = call.silenceMillis << Math.min(call.silentAttempts, MAX_DOUBLINGS);
    if (call.limit.hasEnded()) {
      // A client with a short timeout must also leave a silent member.
      boolean timedOut = call.limit.remainingNanos() <= 0 && call.kind != Call.Kind.LONG_POLL;
      boolean missedHeartbeat = !cluster.speaksConsul && silence >= MISSED_HEARTBEAT_MILLIS;
      boolean suspect = timedOut || missedHeartbeat;
      if (!ended && (suspect || call.kind == Call.Kind.PROBE)) {
        fail();
      }
      close();
    } else if (silence >= allowed && call.kind != Call.Kind.PROBE) {
      fail();
      boolean keepsWaiting = call.kind == Call.Kind.RENEWAL
          || (call.kind == Call.Kind.WRITE && silence < WRITE_SILENCE_MILLIS);
      if (!keepsWaiting) {
        call.silentAttempts++;
        close();
      }
    }
  }

  private synchronized QuorateException broken(Exception cause) {
    String reason = connection.endpoint + (ended ? " did not answer" : ": " + cause);
    if (!ended && !Thread.currentThread().isInterrupted()) {
      fail();
    }
    close();
    QuorateException failure = call.limit.hasEnded()
        ? call.limit.failure(reason) : new UnavailableException(Code.UNAVAILABLE, reason);
    failure.initCause(cause);
    return failure.withOutcome(true);
  }

  private ConsulApi.Answer decodeFromConsul(byte[] body) {
    try {
      return ConsulApi.decode(connection, body);
    } catch (QuorateException e) {
      if (call.kind == Call.Kind.PROBE && e.code() != Code.UNAVAILABLE) {
        return null; // A refusal also shows that the member works.
      }
      throw e;
    }
  }

  private JsonObject decode(String line) {
    int status = connection.status;
    JsonObject error;
    Code code;
    try {
      JsonObject message = JsonParser.parseString(line).getAsJsonObject();
      if (status == 200 && !message.has("error")) {
        return message.has("result") ? message.getAsJsonObject("result") : message;
      }
      error = status == 200 ? message.getAsJsonObject("error") : message;
      code = Code.values()[error.get(status == 200 ? "grpc_code" : "code").getAsInt()];
    } catch (RuntimeException notOfTheGateway) {
      throw httpError(connection, line);
    }
    if (call.kind == Call.Kind.PROBE && code != Code.UNAVAILABLE) {
      return error; // A refusal also shows that the member works.
    }
    String text = Json.text(error, "message");
    String reason = Json.text(error, "reason");
    if (reason.equals("FENCED")) {
      throw new FencedException(code, text);
    }
    if (reason.equals("STALE_LOGIN")) {
      call.discardTokens();
    }
    boolean uncertain = switch (code) {
      case CANCELLED, UNKNOWN, DEADLINE_EXCEEDED, INTERNAL, UNAVAILABLE ->
          !error.has("may_have_happened") || Json.flag(error, "may_have_happened");
      default -> false;
    };
    throw QuorateException.of(code, text, uncertain);
  }
}
