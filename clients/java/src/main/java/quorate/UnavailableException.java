package quorate;

/** No member answered in time. The request had no effect. */
public final class UnavailableException extends QuorateException {
  private static final long serialVersionUID = 1L;

  UnavailableException(Code code, String message) {
    super(code, message);
  }
}
