package quorate;

/**
 * A fencing token, which identifies one grant of a lock. Each grant has a higher number than all
 * earlier ones.
 */
public record Token(String lock, long number) {
  /** Returns the value of the {@code quorate-fence} header or metadata. */
  @Override
  public String toString() {
    return Json.percentEncode(lock) + "=" + number;
  }
}
