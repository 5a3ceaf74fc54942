package quorate;

/** A write was refused, because its token is stale or a guarded key needs one. */
public final class FencedException extends QuorateException {
  private static final long serialVersionUID = 1L;

  FencedException(Code code, String message) {
    super(code, message);
  }
}
