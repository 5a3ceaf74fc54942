package quorate;

/** A transaction with this id has committed before. */
public final class AlreadyCommittedException extends QuorateException {
  private static final long serialVersionUID = 1L;

  AlreadyCommittedException(Code code, String message) {
    super(code, message);
  }
}
