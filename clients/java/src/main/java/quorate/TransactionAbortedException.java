package quorate;

/** A transaction changed nothing, because of a conflict, a stale token or a database. */
public class TransactionAbortedException extends QuorateException {
  private static final long serialVersionUID = 1L;

  TransactionAbortedException(Code code, String message) {
    super(code, message);
  }
}
