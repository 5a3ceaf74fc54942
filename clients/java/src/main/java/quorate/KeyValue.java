package quorate;

import java.nio.charset.StandardCharsets;
import java.util.Arrays;

/** A key, its value, and the revision of its last write. */
public record KeyValue(String key, byte[] value, long modRevision) {
  /** Returns the value as UTF-8 text. */
  public String text() {
    return new String(value, StandardCharsets.UTF_8);
  }

  @Override
  public boolean equals(Object other) {
    return other instanceof KeyValue that
        && key.equals(that.key) && Arrays.equals(value, that.value) && modRevision == that.modRevision;
  }

  @Override
  public int hashCode() {
    return key.hashCode() ^ Long.hashCode(modRevision);
  }

  @Override
  public String toString() {
    return key + "=" + text() + " (revision " + modRevision + ")";
  }
}
