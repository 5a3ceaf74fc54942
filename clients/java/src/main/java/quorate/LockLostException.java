package quorate;

/** The lock was lost before its release, so another client may have held it meanwhile. */
public final class LockLostException extends QuorateException {
  private static final long serialVersionUID = 1L;

  LockLostException(Code code, String message) {
    super(code, message);
  }
}
