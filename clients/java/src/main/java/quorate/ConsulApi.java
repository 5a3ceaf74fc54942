package quorate;

import com.google.gson.JsonElement;
import com.google.gson.JsonParser;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import java.util.zip.GZIPInputStream;

/**
 * Encodes and decodes the messages of the members' Consul ports, which serve the catalog of
 * services. Those ports have a {@link Cluster} of their own.
 */
final class ConsulApi {
  /** This read needs a majority, and its answer is short. */
  static final String PROBE_PATH = "health/checks/consul";

  // The statuses with which a Consul port refuses a request. It redirects a name such as "..".
  private static final Map<Integer, Code> CODES = Map.of(
      301, Code.INVALID_ARGUMENT, 400, Code.INVALID_ARGUMENT, 401, Code.UNAUTHENTICATED,
      403, Code.PERMISSION_DENIED, 429, Code.RESOURCE_EXHAUSTED);

  /** A successful response. Only reads have an index. */
  record Answer(JsonElement body, long index) {}

  private ConsulApi() {}

  /** Returns the headers of every request. */
  static Map<String, String> headers(String token) {
    if (!token.matches("[ -~]*")) {
      throw new IllegalArgumentException("a Consul token has only printable ASCII characters");
    }
    Map<String, String> headers = new HashMap<>(Map.of("Accept-Encoding", "gzip"));
    if (!token.isEmpty()) {
      headers.put("X-Consul-Token", token);
    }
    return headers;
  }

  /** Decodes the connection's current response, or throws its error. */
  static Answer decode(HttpConnection connection, byte[] body) {
    String text;
    try {
      boolean zipped = "gzip".equals(connection.fields.get("Content-Encoding"));
      text = new String(zipped ? unzip(body) : body, StandardCharsets.UTF_8);
      if (connection.status == 200) {
        long index = Long.parseLong(connection.fields.getOrDefault("X-Consul-Index", "0"));
        return new Answer(structureIn(text), index);
      }
    } catch (IOException | RuntimeException e) {
      String message = connection.endpoint + " sent a damaged answer: " + e;
      throw QuorateException.of(Code.UNAVAILABLE, printable(message), true);
    }

    QuorateException failure = Exchange.httpError(connection, printable(text));
    Code code = CODES.get(connection.status);
    throw code == null ? failure : new QuorateException(code, failure.getMessage());
  }

  /** Gson would also accept an empty body, or one word of text. */
  private static JsonElement structureIn(String text) throws IOException {
    JsonElement parsed = JsonParser.parseString(text);
    if (!parsed.isJsonArray() && !parsed.isJsonObject()) {
      throw new IOException("it is no JSON array or object");
    }
    return parsed;
  }

  private static byte[] unzip(byte[] body) throws IOException {
    try (InputStream unzipped = new GZIPInputStream(new ByteArrayInputStream(body))) {
      return unzipped.readAllBytes();
    }
  }

  private static String printable(String text) {
    return text.strip().replaceAll("\\p{Cc}", " ");
  }
}
