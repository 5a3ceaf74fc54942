package quorate;

/**
 * A request failed. Unless {@link #mayHaveHappened} is true, it had no effect and never will.
 *
 * <p>An interrupted thread gets the code {@link Code#CANCELLED}, and keeps its interrupt status.
 */
public class QuorateException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  private final Code code;
  boolean fromProxy; // A proxy has sent the error for its own reasons, such as a rate limit.

  QuorateException(Code code, String message) {
    super(message);
    this.code = code;
  }

  /** Returns the most specific exception for a failed request. */
  static QuorateException of(Code code, String message, boolean mayHaveHappened) {
    if (mayHaveHappened) {
      return new OutcomeUnknownException(code, message);
    }
    if (code == Code.UNAVAILABLE || code == Code.DEADLINE_EXCEEDED) {
      return new UnavailableException(code, message);
    }
    return new QuorateException(code, message);
  }

  public Code code() {
    return code;
  }

  /** Returns whether a write may have taken effect, or still may. */
  public boolean mayHaveHappened() {
    return this instanceof OutcomeUnknownException || this instanceof PartialRollbackException;
  }

  /** Returns this failure of one attempt as the failure of the whole request. */
  QuorateException withOutcome(boolean uncertain) {
    if (uncertain == mayHaveHappened()) {
      return this;
    }
    QuorateException changed = of(code, getMessage(), uncertain);
    changed.initCause(getCause());
    changed.fromProxy = fromProxy;
    return changed;
  }

  /** Returns whether this is a refusal, as the table in the README of the libraries defines it. */
  boolean isRefusal() {
    return switch (code) {
      case INVALID_ARGUMENT, PERMISSION_DENIED, UNAUTHENTICATED -> !fromProxy;
      default -> this instanceof FencedException;
    };
  }
}
