package quorate;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;

/**
 * A monotonic clock that keeps running while the machine is suspended, unlike {@link
 * System#nanoTime}. Thread-safe.
 *
 * <p>A suspension shows as a jump of the wall clock. Linux's uptime tells it apart from a clock that
 * was set. On other systems, every jump forward counts, which can only end a lock too early.
 */
final class BootClock {
  private static final long JUMP_NANOS = TimeUnit.MILLISECONDS.toNanos(50);

  private static long wallLead = wallLead();
  private static long uptimeLead = uptimeLead(0);
  private static long suspended;

  private BootClock() {}

  static synchronized long nanos() {
    long jump = wallLead() - wallLead;
    if (Math.abs(jump) > JUMP_NANOS) {
      wallLead += jump;
      long lead = uptimeLead(uptimeLead + Math.max(jump, 0));
      suspended += Math.max(lead - uptimeLead, 0);
      uptimeLead = Math.max(lead, uptimeLead);
    }
    return System.nanoTime() + suspended;
  }

  private static long wallLead() {
    return TimeUnit.MILLISECONDS.toNanos(System.currentTimeMillis()) - System.nanoTime();
  }

  /** A pause between the two readings makes the result too small, which a later call corrects. */
  private static long uptimeLead(long fallback) {
    try {
      String seconds = Files.readString(Path.of("/proc/uptime")).split(" ")[0];
      return (long) (Double.parseDouble(seconds) * 1e9) - System.nanoTime();
    } catch (IOException | NumberFormatException e) {
      return fallback;
    }
  }
}
