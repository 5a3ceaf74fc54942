package quorate;

import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Flow;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * One HTTP request to one member's JSON gateway, and the lines of its response. {@link Cluster} adds
 * failover, retries and login. One thread may receive at a time, and any thread may close it.
 *
 * <p>A failure is an {@link OutcomeUnknownException} if the member may have executed the request.
 */
final class Exchange implements AutoCloseable {
  private static final long POLL_MILLIS = 100;

  final Cluster.Member member;
  private volatile Runnable whileWaiting;
  private final AtomicBoolean sent = new AtomicBoolean();
  // Holds each line as a String, and then a Throwable that says why there are no more.
  private final BlockingQueue<Object> received = new LinkedBlockingQueue<>();
  private volatile CompletableFuture<?> response;
  private volatile int status;
  private volatile Flow.Subscription subscription;
  private volatile boolean complete;

  /**
   * Sends the request. If {@code whole} is true, its response is one message. {@code whileWaiting}
   * runs whenever nothing has arrived for a moment, and ends the wait by throwing.
   */
  Exchange(HttpClient http, Cluster.Member member, String path, JsonObject body,
      Map<String, String> headers, boolean whole, Runnable whileWaiting) {
    this.member = member;
    this.whileWaiting = whileWaiting;
    HttpRequest.Builder request = HttpRequest.newBuilder(URI.create(member.url + "/v3/" + path));
    headers.forEach(request::header);
    response = http.sendAsync(request.POST(sendOnce(Json.utf8(body.toString()))).build(), info -> {
      status = info.statusCode();
      return whole ? wholeBody() : HttpResponse.BodySubscribers.fromLineSubscriber(new Lines());
    });
    response.whenComplete((ignored, error) -> {
      if (error != null) {
        received.add(error);
      }
    });
  }

  /** Returns the next message of the response. */
  JsonObject receive() {
    Object next = awaitNext();
    if (next instanceof Throwable error) {
      Throwable cause = error instanceof CompletionException ? error.getCause() : error;
      QuorateException failure = failure(Code.UNAVAILABLE, member.url + ": " + cause);
      failure.initCause(cause);
      throw failure;
    }
    if (subscription != null) {
      subscription.request(1);
    }
    return decode((String) next);
  }

  @Override
  public void close() {
    // An idle connection refers to its last exchange. If that led back to the HttpClient, the
    // garbage collector could never end the HttpClient's thread.
    whileWaiting = () -> {
      throw new QuorateException(Code.CANCELLED, "cancelled");
    };
    if (!complete) {
      response.cancel(true);
      if (subscription != null) {
        subscription.cancel();
      }
    }
  }

  private Object awaitNext() {
    try {
      Object next;
      while ((next = received.poll(POLL_MILLIS, TimeUnit.MILLISECONDS)) == null) {
        whileWaiting.run();
      }
      return next;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw failure(Code.CANCELLED, "the thread was interrupted");
    } catch (QuorateException e) {
      throw failure(e.code(), e.getMessage());
    }
  }

  /** If the body has not been sent, it never will be, so the request certainly has no effect. */
  private QuorateException failure(Code code, String message) {
    return QuorateException.of(code, message, sent.getAndSet(true));
  }

  private JsonObject decode(String line) {
    JsonObject error;
    Code code;
    try {
      JsonObject message = JsonParser.parseString(line).getAsJsonObject();
      member.heardAt = System.nanoTime();
      if (status == 200 && !message.has("error")) {
        return message.has("result") ? message.getAsJsonObject("result") : message;
      }
      error = status == 200 ? message.getAsJsonObject("error") : message;
      code = Code.values()[error.get(status == 200 ? "grpc_code" : "code").getAsInt()];
    } catch (RuntimeException notOfTheGateway) {
      // These statuses refuse a request's target or size. A proxy may send others after forwarding the request.
      boolean refused = switch (status) {
        case 404, 405, 413, 414, 421, 431 -> true;
        default -> false;
      };
      throw QuorateException.of(status / 100 == 4 ? Code.INVALID_ARGUMENT : Code.UNAVAILABLE,
          String.format("%s: HTTP %d %.200s", member.url, status, line), !refused);
    }
    boolean uncertain = switch (code) {
      case CANCELLED, UNKNOWN, DEADLINE_EXCEEDED, INTERNAL, UNAVAILABLE ->
          !error.has("may_have_happened") || Json.flag(error, "may_have_happened");
      default -> false;
    };
    throw QuorateException.of(code, Json.text(error, "message"), uncertain);
  }

  /** Records when the body is sent, and refuses the resend that some system properties enable. */
  private HttpRequest.BodyPublisher sendOnce(byte[] body) {
    return HttpRequest.BodyPublishers.fromPublisher(subscriber -> {
      if (!sent.getAndSet(true)) {
        HttpRequest.BodyPublishers.ofByteArray(body).subscribe(subscriber);
      } else { // A body shorter than its declared length fails the request.
        HttpRequest.BodyPublishers.noBody().subscribe(subscriber);
      }
    }, body.length);
  }

  private HttpResponse.BodySubscriber<Void> wholeBody() {
    return HttpResponse.BodySubscribers.mapping(
        HttpResponse.BodySubscribers.ofString(StandardCharsets.UTF_8), text -> {
          complete = true;
          // Otherwise HttpClient completes its future on the common pool, which starts a thread
          // for each task if the machine has at most two cores.
          if (response != null) {
            response.complete(null);
          }
          int end = text.indexOf('\n');
          received.add(end < 0 ? text : text.substring(0, end));
          return null;
        });
  }

  /** Requests one line at a time, so that a slow reader slows the server down. */
  private final class Lines implements Flow.Subscriber<String> {
    @Override
    public void onSubscribe(Flow.Subscription lines) {
      subscription = lines;
      lines.request(1);
    }

    @Override
    public void onNext(String line) {
      received.add(line);
    }

    @Override
    public void onError(Throwable error) {
      received.add(error);
    }

    @Override
    public void onComplete() {
      received.add(new IOException("the response ended"));
    }
  }
}
