package quorate;

/**
 * The history that a watch needs was compacted, or replaced by a restore. Read the keys again, and
 * watch from there.
 */
public final class CompactedException extends QuorateException {
  private static final long serialVersionUID = 1L;

  CompactedException(Code code, String message) {
    super(code, message);
  }
}
