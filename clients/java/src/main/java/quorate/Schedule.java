package quorate;

import java.time.Duration;

/**
 * Says when a periodic job runs. Periods count from 1970 in UTC, by the cluster's clock.
 *
 * @param period at least one second
 * @param offset the time by which each period begins later
 * @param repeatsInterrupted whether a period is run again if its run was told to stop before it had
 *     returned
 */
public record Schedule(Duration period, Duration offset, boolean repeatsInterrupted) {
  public Schedule {
    if (period.toSeconds() < 1) {
      throw new IllegalArgumentException("the period is at least one second");
    }
  }

  public static Schedule every(Duration period) {
    return new Schedule(period, Duration.ZERO, false);
  }

  public Schedule withOffset(Duration newOffset) {
    return new Schedule(period, newOffset, repeatsInterrupted);
  }

  public Schedule repeatingInterrupted() {
    return new Schedule(period, offset, true);
  }
}
