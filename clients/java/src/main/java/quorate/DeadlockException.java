package quorate;

/** The request for a lock was chosen to break a deadlock. The message describes the cycle. */
public final class DeadlockException extends QuorateException {
  private static final long serialVersionUID = 1L;

  DeadlockException(Code code, String message) {
    super(code, message);
  }
}
