package quorate;

/** The lock was not granted within {@link LockOptions#withWait}. */
public final class LockBusyException extends QuorateException {
  private static final long serialVersionUID = 1L;

  LockBusyException(Code code, String message) {
    super(code, message);
  }
}
