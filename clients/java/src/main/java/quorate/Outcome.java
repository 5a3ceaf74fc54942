package quorate;

import com.google.gson.JsonObject;

/** The recorded result of a {@link Transaction}. */
public enum Outcome {
  COMMITTED,
  ABORTED,
  /** The transaction is undecided, or the store has no record of it. */
  UNKNOWN;

  static Outcome of(JsonObject response) {
    return switch (Json.text(response, "outcome")) {
      case "COMMIT" -> COMMITTED;
      case "ABORT" -> ABORTED;
      default -> UNKNOWN;
    };
  }
}
