package quorate;

/** A write may have taken effect, or still may. Read the keys to find out. */
public final class OutcomeUnknownException extends QuorateException {
  private static final long serialVersionUID = 1L;

  OutcomeUnknownException(Code code, String message) {
    super(code, message);
  }
}
