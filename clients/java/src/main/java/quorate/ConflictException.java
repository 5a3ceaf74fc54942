package quorate;

/**
 * A {@link Transaction} changed nothing, because another client changed a key after the transaction
 * got it. Run the whole transaction again.
 */
public final class ConflictException extends TransactionAbortedException {
  private static final long serialVersionUID = 1L;

  ConflictException(String message) {
    super(Code.ABORTED, message);
  }
}
