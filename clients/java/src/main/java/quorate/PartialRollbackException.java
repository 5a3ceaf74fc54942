package quorate;

/** A transaction was aborted, but some of its changes in a database may remain. Do not retry it. */
public final class PartialRollbackException extends QuorateException {
  private static final long serialVersionUID = 1L;

  PartialRollbackException(String message) {
    super(Code.DATA_LOSS, message);
  }
}
