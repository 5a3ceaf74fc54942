package quorate;

import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/** Encodes and decodes the messages of the JSON gateway, which omits fields that are zero. */
final class Json {
  private static final SecureRandom RANDOM = new SecureRandom();

  private Json() {}

  /** Returns an object from alternating names and values. */
  static JsonObject object(Object... fields) {
    return add(new JsonObject(), fields);
  }

  static JsonObject add(JsonObject object, Object... fields) {
    for (int i = 0; i < fields.length; i += 2) {
      String name = (String) fields[i];
      Object value = fields[i + 1];
      if (value instanceof byte[] bytes) {
        object.addProperty(name, Base64.getEncoder().encodeToString(bytes));
      } else if (value instanceof Boolean flag) {
        object.addProperty(name, flag);
      } else if (value instanceof JsonElement element) {
        object.add(name, element);
      } else {
        object.addProperty(name, value.toString()); // The gateway accepts numbers as strings.
      }
    }
    return object;
  }

  static JsonArray array(JsonObject element) {
    JsonArray array = new JsonArray();
    array.add(element);
    return array;
  }

  static String text(JsonObject object, String name) {
    return object.has(name) ? object.get(name).getAsString() : "";
  }

  static long number(JsonObject object, String name) {
    return object.has(name) ? object.get(name).getAsLong() : 0;
  }

  static boolean flag(JsonObject object, String name) {
    return object.has(name) && object.get(name).getAsBoolean();
  }

  static List<JsonObject> objects(JsonObject object, String name) {
    List<JsonObject> found = new ArrayList<>();
    if (object.has(name)) {
      object.getAsJsonArray(name).forEach(element -> found.add(element.getAsJsonObject()));
    }
    return found;
  }

  static long revision(JsonObject response) {
    return number(response.getAsJsonObject("header"), "revision");
  }

  static KeyValue item(JsonObject item) {
    Base64.Decoder decoder = Base64.getDecoder();
    String key = new String(decoder.decode(text(item, "key")), StandardCharsets.UTF_8);
    return new KeyValue(key, decoder.decode(text(item, "value")), number(item, "mod_revision"));
  }

  static List<KeyValue> items(JsonObject response) {
    return objects(response, "kvs").stream().map(Json::item).toList();
  }

  static byte[] utf8(String text) {
    return text.getBytes(StandardCharsets.UTF_8);
  }

  static JsonObject key(String key) {
    return object("key", utf8(key));
  }

  static JsonObject prefix(String prefix) {
    if (prefix.isEmpty()) {
      return object("key", new byte[1], "range_end", new byte[1]);
    }
    byte[] end = utf8(prefix);
    end[end.length - 1]++; // UTF-8 has no byte 0xff, so this cannot overflow.
    return add(key(prefix), "range_end", end);
  }

  static JsonObject hasRevision(String key, long modRevision) {
    return add(key(key), "target", "MOD", "mod_revision", modRevision);
  }

  static JsonObject swap(String key, long modRevision, byte[] value) {
    return object(
        "compare", array(hasRevision(key, modRevision)), "success", operations(Map.of(key, value)));
  }

  static JsonObject token(Token token) {
    return object("name", token.lock(), "token", token.number());
  }

  /** Returns the operations of a transaction. A null value deletes its key. */
  static JsonArray operations(Map<String, byte[]> writes) {
    JsonArray operations = new JsonArray();
    writes.forEach((key, value) -> operations.add(value == null
        ? object("request_delete_range", key(key))
        : object("request_put", add(key(key), "value", value))));
    return operations;
  }

  static String fences(List<Token> tokens) {
    return tokens.stream().map(Token::toString).collect(Collectors.joining(","));
  }

  static String percentEncode(String text) {
    return URLEncoder.encode(text, StandardCharsets.UTF_8).replace("+", "%20");
  }

  static long randomNumber() {
    return (RANDOM.nextLong() >>> 2) + 1;
  }

  static String newTransactionId() {
    return System.currentTimeMillis() + "-" + Long.toHexString(randomNumber());
  }
}
