package quorate;

/**
 * The history that a watch or a scan needs was compacted, or replaced by a restore. Read the keys
 * again.
 */
public final class CompactedException extends QuorateException {
  private static final long serialVersionUID = 1L;

  CompactedException(Code code, String message) {
    super(code, message);
  }

  static CompactedException ofAnotherHistory() {
    return new CompactedException(
        Code.OUT_OF_RANGE, "the store has another history now, as after a restore");
  }
}
